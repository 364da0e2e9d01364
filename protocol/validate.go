package protocol

import (
	"encoding/binary"
	"errors"
	"math"
)

const (
	// TableDepthMax is the maximum nesting depth of tables and arrays, counting the outermost table.
	TableDepthMax = 1024
	// TableEntriesMax is the maximum number of fields and array elements in a table, nested ones included. That many fit in a frame of the
	// usual size, so no message that RabbitMQ accepts reaches the limit.
	TableEntriesMax = 128 << 10
)

// tableDepthUsual is the nesting depth that Validate handles with a small stack frame.
const tableDepthUsual = 64

// fieldTag describes the type that a tag octet denotes. An empty name means an unknown tag.
type fieldTag struct {
	name string // RabbitMQ's name of the type
	size int8   // size of the value in bytes, or sizedByLength
}

const sizedByLength = -1

// fieldTags are the types RabbitMQ reads. They are not those of spec 4.2.1: s is
// an int16 and there is no U, both l and L are an int64, x is RabbitMQ's own.
var fieldTags = [256]fieldTag{
	't': {"bool", 1},
	'b': {"byte", 1},
	'B': {"unsignedbyte", 1},
	's': {"short", 2},
	'u': {"unsignedshort", 2},
	'I': {"signedint", 4},
	'i': {"unsignedint", 4},
	'l': {"long", 8},
	'L': {"long", 8},
	'f': {"float", 4},
	'd': {"double", 8},
	'D': {"decimal", 5},
	'T': {"timestamp", 8},
	'V': {"void", 0},
	'S': {"longstr", sizedByLength},
	'x': {"binary", sizedByLength},
	'A': {"array", sizedByLength},
	'F': {"table", sizedByLength},
}

// Validate returns an *Error if the table does not end exactly where its last value ends, contains an unknown type, exceeds TableDepthMax
// or TableEntriesMax, or holds a NaN or an infinity. Neither Erlang nor JSON can represent those, and NaN is not even equal to itself.
// Duplicate keys are allowed; the first one wins. Keys and strings may hold arbitrary bytes.
//
// Validate never recurses, and allocates only on error.
func (t RawTable) Validate() error {
	var around [tableDepthUsual]int
	if err := t.validate(around[:]); !errors.Is(err, errDeeper) {
		return err
	}
	return t.validateDeep()
}

// errDeeper means that the table is nested deeper than the stack passed to validate allows.
var errDeeper = errors.New("deeper")

//go:noinline // so that only who needs it has such a stack
func (t RawTable) validateDeep() error {
	var around [TableDepthMax]int
	if err := t.validate(around[:]); !errors.Is(err, errDeeper) {
		return err
	}
	return Errorf(CodeSyntaxError, "field table: deeper than %d", TableDepthMax)
}

// validate uses around as the stack of enclosing containers. Each element is a container's end offset shifted left by one, with the low bit
// set for an array.
func (t RawTable) validate(around []int) error {
	var (
		depth   int           // of the innermost container; the table itself is 0
		inner   = len(t) << 1 // the innermost container, encoded as in around
		entries int
	)
	for pos := 0; ; {
		for pos == inner>>1 {
			if depth == 0 {
				return nil
			}
			depth--
			inner = around[depth]
		}
		if entries++; entries > TableEntriesMax {
			return Errorf(CodeSyntaxError, "field table: more than %d entries", TableEntriesMax)
		}
		if inner&1 == 0 {
			pos += 1 + int(t[pos]) // the key
		}
		tag, start, next, err := checkValue(t[:inner>>1], pos)
		if err != nil {
			return err
		}
		pos = next
		if tag != 'A' && tag != 'F' {
			continue
		}
		if depth+1 == len(around) {
			return errDeeper
		}
		around[depth], inner, pos = inner, next<<1, start
		depth++
		if tag == 'A' {
			inner |= 1
		}
	}
}

// checkValue validates the tagged value at pos and returns the offsets of its data. It does not validate the contents of a table or an array.
func checkValue(b []byte, pos int) (tag byte, start, end int, err error) {
	if pos >= len(b) {
		return 0, 0, 0, tableTruncated()
	}
	tag = b[pos]
	start = pos + 1
	size := int(fieldTags[tag].size)
	if size == sizedByLength {
		if len(b)-start < 4 {
			return 0, 0, 0, tableTruncated()
		}
		length := binary.BigEndian.Uint32(b[start:])
		start += 4
		if uint64(length) > uint64(len(b)-start) {
			return 0, 0, 0, tableTruncated()
		}
		return tag, start, start + int(length), nil
	}
	if fieldTags[tag].name == "" {
		return 0, 0, 0, Errorf(CodeSyntaxError, "field table: unknown field type %q", tag)
	}
	if size > len(b)-start {
		return 0, 0, 0, tableTruncated()
	}
	if tag == 'f' || tag == 'd' {
		if v, _ := (RawValue{tag, b[start:]}).Float(); math.IsNaN(v) || math.IsInf(v, 0) {
			return 0, 0, 0, Errorf(CodeSyntaxError, "field table: %v is not a number", v)
		}
	}
	return tag, start, start + size, nil
}

func tableTruncated() *Error {
	return Errorf(CodeSyntaxError, "field table: a value ends beyond the table")
}
