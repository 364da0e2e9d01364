package ctl

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/settings"
)

const howEncrypted = " [--cipher <cipher>] [--hash <hash>] [--iterations <iterations>]"

// Commands that encrypt and decrypt values for configuration files. They do not contact a broker.
var encryptCommands = []*command{
	{name: "encrypt_conf_value", group: configGroup, args: "<value> [<passphrase>]" + howEncrypted, least: 1, most: 2, offline: true,
		help:   "Encrypts a value of a configuration file; without a passphrase the first line of the standard input is it",
		banner: bannerOf("Encrypting value to be used in rabbitmq.conf..."),
		run: func(c *call) (output, error) {
			text, err := c.encrypt(c.args[0])
			return output{text: "encrypted:" + text}, err
		}},
	{name: "decrypt_conf_value", group: configGroup, args: "<value> [<passphrase>]" + howEncrypted, least: 1, most: 2, offline: true,
		help: "Decrypts an encrypted value of a configuration file", banner: bannerOf("Decrypting a rabbitmq.conf string value..."), run: (*call).decrypt},
	{name: "encode", group: configGroup, args: "<value> [<passphrase>]" + howEncrypted, least: 1, most: 2, offline: true,
		help: "Encrypts a value, in the form of an advanced.config", banner: bannerOf("Encrypting value to be used in advanced.config..."),
		run: func(c *call) (output, error) {
			text, err := c.encrypt(erlangText(c.args[0]))
			return output{text: fmt.Sprintf("{encrypted,<<%q>>}", text)}, err
		}},
	{name: "decode", group: configGroup, args: "<value> [<passphrase>]" + howEncrypted, least: 1, most: 2, offline: true,
		help: "Decrypts an encrypted value of an advanced.config", banner: bannerOf("Decrypting an advanced.config (Erlang term) value..."), run: (*call).decrypt},
	{name: "list_ciphers", group: configGroup, tools: diagnostics, offline: true, help: "Lists the ciphers that values may be encrypted with",
		banner: bannerOf("Listing supported ciphers ..."), run: func(*call) (output, error) { return names(settings.Ciphers()), nil }},
	{name: "list_hashes", group: configGroup, tools: diagnostics, offline: true, help: "Lists the hashes that keys for encrypted values may be made with",
		banner: bannerOf("Listing supported hash algorithms ..."), run: func(*call) (output, error) { return names(settings.Hashes()), nil }},
}

func names(list []string) output {
	return result("["+strings.Join(list, ",")+"]", object{"value": list})
}

// encryption returns the encryption options and the passphrase.
func (c *call) encryption() (e settings.Encryption, passphrase string, err error) {
	e = settings.Encryption{Cipher: c.more["cipher"], Hash: c.more["hash"]}
	if text := c.more["iterations"]; text != "" {
		if e.Iterations, err = strconv.Atoi(text); err != nil {
			return e, "", fail(exitUsage, "--iterations %s: that is no number", text)
		}
	}
	passphrase, err = c.passphrase()
	return e, passphrase, err
}

// passphrase is the second argument, or the first line of the standard input.
func (c *call) passphrase() (string, error) {
	if len(c.args) > 1 {
		return c.args[1], nil
	}
	text, err := c.secretLine()
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fail(exitUnavailable, "%v", err)
	}
	first, _, _ := strings.Cut(string(plaintext.Of([]byte(text))), "\n") // as the broker reads the passphrase's file
	if first = strings.TrimRight(first, "\r"); first == "" {
		return "", fail(exitUsage, "there is no passphrase: it is the second argument, or the first line of the standard input")
	}
	return first, nil
}

func (c *call) encrypt(value string) (string, error) {
	e, passphrase, err := c.encryption()
	if err != nil {
		return "", err
	}
	text, err := e.Encrypt(value, passphrase)
	if err != nil {
		return "", fail(exitUsage, "%v", err)
	}
	return text, nil
}

// wrapped matches a value in the form of an advanced.config.
var wrapped = regexp.MustCompile(`^(?:\{\s*encrypted\s*,\s*)?<<"(.*)">>(?:\s*\})?$`)

// erlangText returns the contents of an Erlang binary literal, or else the text unchanged.
func erlangText(text string) string {
	if m := wrapped.FindStringSubmatch(strings.TrimSpace(text)); m != nil {
		return m[1]
	}
	return text
}

func (c *call) decrypt() (output, error) {
	e, passphrase, err := c.encryption()
	if err != nil {
		return output{}, err
	}
	plain, err := e.Decrypt(strings.TrimPrefix(erlangText(c.args[0]), "encrypted:"), passphrase)
	if err != nil {
		return output{}, fail(exitUnavailable, "Failed to decrypt the value: %v. Things to check: is the passphrase correct? Are the cipher and hash algorithms the same as those used for encryption?", err)
	}
	return output{text: plain}, nil
}
