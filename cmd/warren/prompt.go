package main

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/term"
)

// askPassphrase asks at the terminal for the passphrase of encrypted values, and does not show what is typed.
func askPassphrase() (string, error) {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return "", errors.New("there is no terminal to ask for its passphrase at; config_entry_decoder.passphrase.file can hold it")
	}
	defer func() { _ = terminal.Close() }()
	fmt.Fprint(terminal, "Passphrase of the encrypted settings: ")
	line, err := term.ReadPassword(int(terminal.Fd()))
	fmt.Fprintln(terminal)
	return string(line), err
}
