package listen

import (
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"os"
	"testing"
)

// TestAKeyWithWrongLengthsIsRefused as damaged. The password is right, and is not blamed.
func TestAKeyWithWrongLengthsIsRefused(t *testing.T) {
	for _, file := range []string{"testdata/pkcs8-aes256.key", "testdata/pkcs8-des3.key"} {
		for _, cut := range []struct{ iv, data int }{{1, 0}, {8, 0}, {0, 1}} {
			if _, err := openBlock(shortened(t, file, cut.iv, cut.data), "canary"); !errors.Is(err, errKeyDamaged) || errors.Is(err, errPassword) {
				t.Errorf("%s, less %+v: %v", file, cut, err)
			}
		}
	}
}

// shortened returns an encrypted key with so many bytes less in its IV and its ciphertext.
func shortened(t *testing.T, file string, iv, data int) *pem.Block {
	var key struct {
		Algorithm struct {
			ID    asn1.ObjectIdentifier
			PBES2 struct {
				KDF    asn1.RawValue
				Cipher struct {
					ID asn1.ObjectIdentifier
					IV []byte
				}
			}
		}
		Data []byte
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	if _, err := asn1.Unmarshal(block.Bytes, &key); err != nil {
		t.Fatal(err)
	}
	cipher := &key.Algorithm.PBES2.Cipher
	cipher.IV, key.Data = cipher.IV[iv:], key.Data[data:]
	if block.Bytes, err = asn1.Marshal(key); err != nil {
		t.Fatal(err)
	}
	return block
}
