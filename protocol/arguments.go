package protocol

import (
	"encoding/binary"
	"unicode/utf8"
)

// shortstrMax is the maximum length of a shortstr (spec 4.2.5.3).
const shortstrMax = 255

// arguments reads the fields of a method in order (spec 4.2.1). It records errors and continues with zero values, so that the generated
// decoders check only once, at the end.
type arguments struct {
	rest      []byte
	truncated bool
	notUTF8   bool
	badTable  error
}

func (a *arguments) octet() uint8 {
	if b := a.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (a *arguments) short() uint16 {
	if b := a.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (a *arguments) long() uint32 {
	if b := a.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (a *arguments) longlong() uint64 {
	if b := a.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// shortstr reads a UTF-8 string of up to 255 bytes (spec 4.2.5.3).
func (a *arguments) shortstr() string {
	v := string(a.shortstrBytes())
	if !utf8.ValidString(v) {
		a.notUTF8 = true
	}
	return v
}

// shortstrBytes borrows a string without checking for UTF-8: RabbitMQ does not check the strings of methods with content, and some
// publishers use binary routing keys.
func (a *arguments) shortstrBytes() []byte { return a.take(uint32(a.octet())) }

// longstr reads a string of arbitrary bytes.
func (a *arguments) longstr() string { return string(a.longstrBytes()) }

func (a *arguments) longstrBytes() []byte { return a.take(a.long()) }

// table borrows a field table and validates it.
func (a *arguments) table() RawTable {
	t := RawTable(a.longstrBytes())
	if err := t.Validate(); err != nil && a.badTable == nil {
		a.badTable = err
	}
	return t
}

// take consumes the next size bytes. If too few remain it returns nil, and all later reads return zero values.
func (a *arguments) take(size uint32) []byte {
	if uint64(size) > uint64(len(a.rest)) {
		a.truncated, a.rest = true, nil
		return nil
	}
	v := a.rest[:size:size]
	a.rest = a.rest[size:]
	return v
}

// finish returns the error, if any, from decoding args, the arguments of the method.
func (a *arguments) finish(id MethodID, args []byte) error {
	if len(a.rest) == 0 && !a.truncated && !a.notUTF8 && a.badTable == nil {
		return nil
	}
	return a.refuse(id, args)
}

// refuse builds the error with RabbitMQ's wording, checking the causes in RabbitMQ's order.
func (a *arguments) refuse(id MethodID, args []byte) error {
	switch {
	case a.truncated || len(a.rest) > 0:
		return undecodable(id, args)
	case a.notUTF8:
		return &Error{Code: ErrNotUTF8.Code, Text: ErrNotUTF8.Text}
	}
	refusal := a.badTable.(*Error) //nolint:errorlint // it is never wrapped
	refusal.Method = id
	return refusal
}

// bit returns the value of a bit field, to be packed into a shared octet (spec 4.2.5.2).
func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}

func appendShortstr[S string | []byte](dst []byte, s S) []byte {
	if len(s) > shortstrMax {
		bug("a shortstr of %d octets", len(s))
	}
	dst = append(dst, byte(len(s)))
	return append(dst, s...)
}

func appendLongstr[S string | RawTable | []byte](dst []byte, s S) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(s)))
	return append(dst, s...)
}
