package queue

import (
	"encoding/binary"
	"errors"
)

// ErrCommand is returned for bytes that are not a command this version knows.
var ErrCommand = errors.New("queue: not a command of a known version")

// le appends little-endian integers and length-prefixed strings.
var le = binary.LittleEndian

func appendString(dst []byte, s string) []byte {
	return append(le.AppendUint32(dst, uint32(len(s))), s...)
}

func appendBytes(dst, b []byte) []byte {
	return append(le.AppendUint32(dst, uint32(len(b))), b...)
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// reader takes fields off the front of a command or snapshot; bad is set, for good, once bytes were missing.
type reader struct {
	data []byte
	bad  bool
}

func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || len(r.data) < n {
		r.bad = true
		return nil
	}
	b := r.data[:n:n]
	r.data = r.data[n:]
	return b
}

func (r *reader) uint8() uint8 {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) bool() bool { return r.uint8() != 0 }

func (r *reader) uint16() uint16 {
	if b := r.take(2); b != nil {
		return le.Uint16(b)
	}
	return 0
}

func (r *reader) uint32() uint32 {
	if b := r.take(4); b != nil {
		return le.Uint32(b)
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return le.Uint64(b)
	}
	return 0
}

func (r *reader) int64() int64 { return int64(r.uint64()) }

func (r *reader) bytes() []byte { return r.take(int(r.uint32())) }

func (r *reader) string() string { return string(r.bytes()) }

// ackAutomatic is the byte for Attach.Automatic, in the place of that for Attach.NoAck.
const ackAutomatic = 2

func appendAckMode(dst []byte, noAck, automatic bool) []byte {
	if automatic {
		return append(dst, ackAutomatic)
	}
	return appendBool(dst, noAck)
}

func (r *reader) ackMode() (noAck, automatic bool) {
	mode := r.uint8()
	return mode != 0 && mode != ackAutomatic, mode == ackAutomatic
}
