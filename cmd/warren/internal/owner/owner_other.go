//go:build !unix

package owner

// GiveBack does nothing: there is no root.
func GiveBack(string) error { return nil }

// Is reports that a file belongs to a user: there are no numbers to tell users apart by.
func Is(string, int) bool { return true }
