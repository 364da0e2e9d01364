package protocol

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// RabbitMQ prints input that it cannot parse as an Erlang term, mostly laid out for an 80-column terminal. Clients see that in reply texts,
// so Warren uses the same layout.
const erlangColumns = 80

// ErlangBinary renders bytes as RabbitMQ's reply texts show them: <<"abc">> if all are printable ASCII, <<"ключ"/utf8>> if they are
// other printable text, otherwise <<1,2,3>>. The input is truncated to 255 bytes, the maximum length of a reply text.
func ErlangBinary(octets []byte) string {
	if isErlangUnicode(octets) {
		text := strings.ToValidUTF8(string(octets[:min(len(octets), shortstrMax)]), "")
		return `<<"` + erlangEscapes.Replace(text) + `"/utf8>>`
	}
	out := &strings.Builder{}
	writeErlangBinary(out, octets)
	return out.String()
}

// writeErlangBinary continues the last line of out.
func writeErlangBinary(out *strings.Builder, octets []byte) {
	if len(octets) > 0 && !bytes.ContainsFunc(octets, func(r rune) bool { return !erlangPrintable(r) }) {
		text := octets[:min(len(octets), shortstrMax)]
		out.WriteString(`<<"` + erlangEscapes.Replace(string(text)) + `">>`)
		return
	}
	writeErlangOctets(out, octets, erlangColumns)
}

// writeErlangOctets writes the bytes as numbers. It wraps a line before it reaches the column limit, and aligns the next line with the first number.
func writeErlangOctets(out *strings.Builder, octets []byte, columns int) {
	octets = octets[:min(len(octets), shortstrMax)]
	out.WriteString("<<")
	indent := column(out.String())
	for i, octet := range octets {
		number := strconv.Itoa(int(octet))
		if i < len(octets)-1 {
			number += ","
		}
		if column(out.String())+len(number) >= columns {
			out.WriteString("\n" + strings.Repeat(" ", indent))
		}
		out.WriteString(number)
	}
	out.WriteString(">>")
}

// isErlangUnicode reports whether octets are printable UTF-8 with at least one non-ASCII character.
func isErlangUnicode(octets []byte) bool {
	return utf8.Valid(octets) && utf8.RuneCount(octets) < len(octets) &&
		!bytes.ContainsFunc(octets, func(r rune) bool { return r < '\u00a0' && !erlangPrintable(r) })
}

func erlangPrintable(r rune) bool {
	return r >= ' ' && r <= '~' || r >= '\b' && r <= '\r' || r == '\x1b'
}

var erlangEscapes = strings.NewReplacer(
	`"`, `\"`, `\`, `\\`, "\b", `\b`, "\t", `\t`, "\n", `\n`, "\v", `\v`, "\f", `\f`, "\r", `\r`, "\x1b", `\e`)

// column returns the column of the next character appended to text.
func column(text string) int {
	return len(text) - 1 - strings.LastIndexByte(text, '\n')
}

// snippetMax is how many payload bytes of a frame RabbitMQ shows.
const snippetMax = 16

// describeFrame begins the text of an error about a frame as a whole.
func describeFrame(f Frame) *strings.Builder {
	out := &strings.Builder{}
	shown, payload := "all", f.Payload
	if len(payload) > snippetMax {
		shown, payload = "first 16", payload[:snippetMax]
	}
	fmt.Fprintf(out, "type %d, %s octets = ", f.Type, shown)
	writeErlangBinary(out, payload)
	return out
}

// undecodable returns the 501 for truncated or overlong arguments. It is the only text that always shows the bytes as a single line of numbers.
func undecodable(id MethodID, args []byte) *Error {
	out := &strings.Builder{}
	out.WriteString("cannot decode ")
	writeErlangOctets(out, args, math.MaxInt)
	return &Error{Code: CodeFrameError, Text: out.String(), Method: id}
}

// UnexpectedFrame returns the 505 error for a frame that is not allowed at this point of the stream.
func UnexpectedFrame(f Frame) *Error {
	return &Error{Code: CodeUnexpectedFrame, Text: describeFrame(f).String()}
}

// unknownFrame returns the 501 for a frame that is complete but malformed.
func unknownFrame(f Frame) *Error {
	return &Error{Code: CodeFrameError, Text: describeFrame(f).String() + ": unknown_frame"}
}

// frameTooLarge is the 501 for a payload larger than the connection allows.
func frameTooLarge(f Frame, size, frameMax uint32) *Error {
	return Errorf(CodeFrameError, "%s: {frame_too_large,%d,%d}",
		describeFrame(f), size, int64(frameMax)-FrameOverhead)
}

// invalidEnd returns the 501 for a frame whose last byte is not FrameEnd.
func invalidEnd(f Frame, end byte) *Error {
	out := describeFrame(f)
	out.WriteString(": ")
	const name = "{invalid_frame_end_marker,"
	number := strconv.Itoa(int(end))
	start := column(out.String())
	out.WriteString(name)
	if start+len(name)+len(number)+len("}") >= erlangColumns-1 {
		out.WriteString("\n" + strings.Repeat(" ", start+1))
	}
	out.WriteString(number + "}")
	return &Error{Code: CodeFrameError, Text: out.String()}
}
