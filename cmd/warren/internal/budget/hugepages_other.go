//go:build !linux

package budget

// AvoidHugePages does nothing on this system.
func AvoidHugePages() {}
