//go:build !unix

package owner

// GiveBack does nothing: there is no root.
func GiveBack(string) error { return nil }
