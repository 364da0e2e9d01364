// Package plaintext owns the forms in which people's editors save a text.
//
//  1. Of makes UTF-8 with ordinary ends of lines of a file's bytes.
//  2. Reader makes UTF-8 of a text that is too long to be read at once.
package plaintext

import (
	"bytes"
	"io"
	"unicode/utf8"
)

// Of takes the mark off that editors put before a text, makes UTF-8 of UTF-16, and ends lines as everybody does if they end as they did on old Macs. Other
// bytes stay as they are, also those that are no UTF-8: nobody can tell what they were meant to be.
func Of(data []byte) []byte {
	if len(data) > 0 && data[0] >= utf8.RuneSelf { // as every mark begins
		data, _ = io.ReadAll(Reader(bytes.NewReader(data))) // reading bytes does not fail
	}
	if bytes.IndexByte(data, '\n') < 0 && bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(data, []byte{'\r'}, []byte{'\n'})
	}
	return data
}
