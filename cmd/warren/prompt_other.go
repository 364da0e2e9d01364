//go:build !linux

package main

import "errors"

// askPassphrase always fails: turning off a terminal's echo differs from system to system.
func askPassphrase() (string, error) {
	return "", errors.New("nobody is asked for its passphrase on this system; config_entry_decoder.passphrase.file can hold it")
}
