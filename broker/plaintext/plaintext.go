// Package plaintext normalises the encodings in which editors save text.
//
//  1. Of converts a file's bytes to UTF-8 with ordinary line endings.
//  2. Reader converts a text that is too long to read at once to UTF-8.
package plaintext

import (
	"bytes"
	"io"
	"unicode/utf8"
)

// Of strips a byte order mark, converts UTF-16 to UTF-8, and converts old Mac line endings (CR) to LF. Other bytes are kept, even invalid
// UTF-8, since their encoding is unknown.
func Of(data []byte) []byte {
	if len(data) > 0 && data[0] >= utf8.RuneSelf { // every byte order mark starts like this
		data, _ = io.ReadAll(Reader(bytes.NewReader(data))) // reading bytes does not fail
	}
	if bytes.IndexByte(data, '\n') < 0 && bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(data, []byte{'\r'}, []byte{'\n'})
	}
	return data
}
