package protocol

import (
	"encoding/binary"
	"fmt"
)

//go:generate go run ./internal/gen

// Method is a method with its arguments (spec 4.2.4): one of the generated types.
type Method interface {
	ID() MethodID
	// AppendArgs appends the arguments to dst. It panics if a shortstr is longer than 255 bytes: the caller must check lengths.
	AppendArgs(dst []byte) []byte
	// Decode overwrites all fields from args, which must contain exactly those fields. It fails with an *Error that names the method.
	// Tables, and the strings of hot-path methods, borrow from args.
	Decode(args []byte) error
}

// MethodID is the class id and the method id of a method, class<<16 | method.
type MethodID uint32

// methodKind holds a method's name in the specification and a constructor for an empty one.
type methodKind struct {
	name  string
	empty func() Method
}

const methodHead = 4

// Class returns the class-id, as channel.close and connection.close report it.
func (id MethodID) Class() uint16 { return uint16(id >> 16) }

// Method returns the method-id, as channel.close and connection.close report it.
func (id MethodID) Method() uint16 { return uint16(id) }

// Known reports whether AMQP, with RabbitMQ's extensions, has such a method.
func (id MethodID) Known() bool { return methods[id].name != "" }

// String returns the specification's name, such as "basic.publish".
func (id MethodID) String() string {
	if name := methods[id].name; name != "" {
		return name
	}
	return fmt.Sprintf("method %d.%d", id.Class(), id.Method())
}

// SplitMethod splits the payload of a method frame into id and arguments. The id is 0 if the payload is too short to hold one; [ParseFrame]
// rejects such frames.
func SplitMethod(payload []byte) (id MethodID, args []byte) {
	if len(payload) < methodHead {
		return 0, nil
	}
	return MethodID(binary.BigEndian.Uint32(payload)), payload[methodHead:]
}

// DecodeMethod decodes the payload of a method frame into a new value. It returns [ErrUnknownMethod] if there is no such method, and
// otherwise any error from the method's Decode.
func DecodeMethod(payload []byte) (Method, error) {
	id, args := SplitMethod(payload)
	m, err := NewMethod(id)
	if err != nil {
		return nil, err
	}
	if err := m.Decode(args); err != nil {
		return nil, err
	}
	return m, nil
}

// NewMethod returns an empty method for id, or [ErrUnknownMethod].
func NewMethod(id MethodID) (Method, error) {
	if kind, known := methods[id]; known {
		return kind.empty(), nil
	}
	return nil, &Error{Code: ErrUnknownMethod.Code, Text: ErrUnknownMethod.Text, Method: id}
}

// AppendMethodFrame appends a method frame that holds m.
func AppendMethodFrame(dst []byte, channel uint16, m Method) []byte {
	start := len(dst)
	dst = AppendFrameHead(dst, FrameMethod, channel, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(m.ID()))
	dst = m.AppendArgs(dst)
	binary.BigEndian.PutUint32(dst[start+3:], uint32(len(dst)-start-frameHead))
	return append(dst, FrameEnd)
}
