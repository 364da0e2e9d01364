package pemfile

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var block = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: make([]byte, 100)})) // of 5 lines

// blocks counts what the standard library finds in a file that Read takes.
func blocks(t *testing.T, text string) (n int, err error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "f.pem")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	read, err := Read(file)
	for b, rest := pem.Decode(read); b != nil; b, rest = pem.Decode(rest) {
		n++
	}
	return n, err
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	for name, text := range map[string]string{
		"plain":              block + block,
		"CRLF":               strings.ReplaceAll(block+block, "\n", "\r\n"),
		"marks":              byteOrderMark + block + byteOrderMark + block,
		"no end of the line": block + strings.TrimSpace(block),
		"comments":           "Bag Attributes\n" + block + "\n# " + begin + " old\n---\n" + block + "the end",
	} {
		if n, err := blocks(t, text); n != 2 || err != nil {
			t.Errorf("%s: %d blocks, %v", name, n, err)
		}
	}
}

func TestABlockThatIsCutAnywhereIsRefusedWithItsLine(t *testing.T) {
	texts := []string{block + strings.Replace(block, "AAAA", "A?AA", 1) + block, block + strings.TrimSpace(block) + block, block + block[:60] + "\n" + block}
	for n := 1; n < len(block)-1; n++ {
		texts = append(texts, block+block[:n])
	}
	for _, text := range texts {
		if _, err := blocks(t, text); err == nil || !strings.Contains(err.Error(), "f.pem:6: ") {
			t.Errorf("%q: %v", text[len(block):], err)
		}
	}
}

// FuzzRead finds no file of which a block is skipped in silence.
func FuzzRead(f *testing.F) {
	f.Add(block + block)
	f.Add(byteOrderMark + block[:50])
	f.Fuzz(func(t *testing.T, text string) {
		begun := strings.Count("\n"+text, "\n"+begin)
		if n, err := blocks(t, text); err == nil && n < begun {
			t.Errorf("%d of %d blocks", n, begun)
		}
	})
}
