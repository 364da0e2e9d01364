package plaintext

import (
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

func TestTheSameTextFromEveryEditor(t *testing.T) {
	const want = "# für\nname = süß\n"
	for form, data := range map[string]string{
		"UTF-8": want, "with a mark": "\xef\xbb\xbf" + want, "old Macs": "# für\rname = süß\r",
		"UTF-16, little end first": "\xff\xfe#\x00 \x00f\x00\xfc\x00r\x00\n\x00n\x00a\x00m\x00e\x00 \x00=\x00 \x00s\x00\xfc\x00\xdf\x00\n\x00",
		"UTF-16, big end first":    "\xfe\xff\x00#\x00 \x00f\x00\xfc\x00r\x00\n\x00n\x00a\x00m\x00e\x00 \x00=\x00 \x00s\x00\xfc\x00\xdf\x00\n",
	} {
		if got := string(Of([]byte(data))); got != want {
			t.Errorf("%s: %q", form, got)
		}
	}
	for _, other := range []string{"", "\xff\xfe", "s\xfc\xdf\r\n", "\xff"} {
		if got := string(Of([]byte(other))); got != other && got != "" {
			t.Errorf("%q became %q", other, got)
		}
	}
}

func TestALongTextIsReadInPieces(t *testing.T) {
	want := strings.Repeat("a\U0001F407ü\n", 2000)
	data := []byte("\xff\xfe")
	for _, unit := range append(utf16.Encode([]rune(want)), 0xd800, 'z', 0xd800) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	for _, r := range []io.Reader{strings.NewReader(string(data)), iotest.OneByteReader(strings.NewReader(string(data)))} {
		if err := iotest.TestReader(Reader(r), []byte(want+"\ufffdz\ufffd")); err != nil {
			t.Errorf("%.200s", err)
		}
	}
}

// TestAnErrorNearTheStartIsNotLost, though its reader reports it once and then goes on, as a terminal does after Ctrl-D.
func TestAnErrorNearTheStartIsNotLost(t *testing.T) {
	for _, before := range []string{"", "\xef", "\xff", "\xff\xfe", "\xff\xfe\x3d\xd8"} {
		failsOnce := iotest.TimeoutReader(strings.NewReader("more"))
		_, _ = failsOnce.Read(nil)
		if text, err := io.ReadAll(Reader(io.MultiReader(strings.NewReader(before), failsOnce))); !errors.Is(err, iotest.ErrTimeout) {
			t.Errorf("behind %q: %q, %v", before, text, err)
		}
	}
}
