package settings

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// Values as "rabbitmqctl encrypt_conf_value" and "encode" make them of "s3cret" with "open sesame", salt and vector 0 to 31: a
// binary with today's defaults, a string with the first ones, an atom with aes_192_cbc, sha and 7 iterations.
const (
	sealedBinary = "encrypted:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh/qfy4cc6VJF4oIPB2jumRq"
	sealedString = "encrypted:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh+nOd2vGNwgtAstfg+t73N0"
	sealedAtom   = "encrypted:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh9uKuBa+zsaE9bknraMZty6"
)

func TestEncryptedValues(t *testing.T) {
	dir := write(t, map[string]string{"passphrase": "open sesame\r\nnot this\n"})
	key := "config_entry_decoder."
	manner := "\n" + key + "cipher = aes_192_cbc\n" + key + "hash = sha\n" + key + "iterations = 7\n"
	given := key + "passphrase = open sesame\n"
	for _, c := range []struct {
		what, file string
		from       Sources
		wrong      string
	}{
		{"today's defaults", given + "default_pass = " + sealedBinary, Sources{}, ""},
		{"the first defaults, the passphrase behind", "default_pass = " + sealedString + "\n" + given, Sources{}, ""},
		{"another manner", given + "default_pass = " + sealedAtom + manner, Sources{}, ""},
		{"a file", key + "passphrase.file = " + filepath.Join(dir, "passphrase") + "\ndefault_pass = " + sealedBinary, Sources{}, ""},
		{"a variable with a file", "default_pass = " + sealedBinary, Sources{Environ: []string{"WARREN_CONFIG_ENTRY_DECODER_PASSPHRASE_FILE=" + filepath.Join(dir, "passphrase")}}, ""},
		{"whoever starts it", key + "passphrase = prompt\ndefault_pass = " + sealedBinary, Sources{Prompt: func() (string, error) { return "open sesame", nil }}, ""},
		{"in a variable", given, Sources{Environ: []string{"RABBITMQ_DEFAULT_PASS=" + sealedBinary}}, ""},
		{"nobody to ask", key + "passphrase = prompt\ndefault_pass = " + sealedBinary, Sources{}, "nobody can be asked"},
		{"no answer", key + "passphrase = prompt\ndefault_pass = " + sealedBinary, Sources{Prompt: func() (string, error) { return "", errors.New("no terminal") }}, "no terminal"},
		{"no passphrase", "default_pass = " + sealedBinary, Sources{}, "config_entry_decoder.passphrase.file = FILE"},
		{"a file that is not there", key + "passphrase.file = /nowhere\ndefault_pass = " + sealedBinary, Sources{}, "cannot be read"},
		{"a wrong passphrase", key + "passphrase = x\ndefault_pass = " + sealedBinary, Sources{}, "does not open it"},
		{"another manner that nobody says", given + "default_pass = " + sealedAtom, Sources{}, "--iterations"},
		{"no base64", given + "default_pass = encrypted:s3cret", Sources{}, "is damaged"},
		{"too short", given + "default_pass = encrypted:AAAA", Sources{}, "is damaged"},
	} {
		from := c.from
		from.Files = []string{filepath.Join(write(t, map[string]string{"c.conf": c.file}), "c.conf")}
		v, err := Load(from)
		switch {
		case c.wrong != "":
			var where *ParseError
			if !errors.As(err, &where) || !strings.Contains(where.Where, "c.conf:") || !strings.Contains(err.Error(), c.wrong) {
				t.Errorf("%s: %v", c.what, err)
			}
			from.Partial = true
			if v, err = Load(from); err != nil || v.Said("default_pass") {
				t.Errorf("%s, for who looks for the broker: %v", c.what, err)
			}
		case err != nil || v.Text("default_pass") != "s3cret":
			t.Errorf("%s: %v", c.what, err)
		}
	}
}

// TestEncryptedValuesAreSecretsAndChecked, whatever the setting.
func TestEncryptedValuesAreSecretsAndChecked(t *testing.T) {
	flags := map[string]string{decoderPassphrase: "open sesame", "cluster_name": sealedBinary}
	var out strings.Builder
	if err := load(t, Sources{Flags: flags}).WriteEffective(&out); err != nil || strings.Contains(out.String(), "s3cret") {
		t.Errorf("%v, shown\n%s", err, out.String())
	}
	flags["heartbeat"] = sealedBinary
	if _, err := Load(Sources{Flags: flags}); err == nil || strings.Contains(err.Error(), "s3cret") || !strings.Contains(err.Error(), "no whole number") {
		t.Error(err)
	}
}

// FuzzDecrypt: nothing that stands behind encrypted: ends the process.
func FuzzDecrypt(f *testing.F) {
	f.Add(sealedBinary, []byte("\x83m\x00\x00\x00\x01a"))
	f.Add("encrypted:", []byte("\x83w"))
	f.Fuzz(func(t *testing.T, value string, term []byte) {
		_, _ = Load(Sources{Flags: map[string]string{decoderPassphrase: "x", "default_pass": value}})
		if text, ok := plainText(term); ok && len(text) >= len(term) {
			t.Errorf("%q is %q", term, text)
		}
	})
}
