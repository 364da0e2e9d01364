//go:build !linux

package budget

// ReleaseProgram does nothing on this system.
func ReleaseProgram() {}
