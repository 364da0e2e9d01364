package protocol

import "encoding/binary"

// Frame is one frame of a connection (spec 4.2.3).
type Frame struct {
	Type    byte
	Channel uint16
	Payload []byte // borrowed from the buffer it was parsed from
}

// The frame types (spec 4.2.3) and the octet that ends every frame.
const (
	FrameMethod    = 1
	FrameHeader    = 2
	FrameBody      = 3
	FrameHeartbeat = 8
	FrameEnd       = 0xCE
)

const (
	// FrameOverhead is the size of a frame without its payload: type, channel, size and end octet. A body frame carries at most frame-max minus this.
	FrameOverhead = frameHead + 1
	// HeaderOverhead is the size of a content header frame without its properties: the frame's own bytes, class, weight and body size.
	HeaderOverhead = FrameOverhead + 12
	// FrameMinSize is the smallest frame-max a peer may ask for, and the frame size limit before connection.tune (RabbitMQ's value; spec 4.2.3 has 4096).
	FrameMinSize = 8192

	frameHead         = 7
	contentHeaderHead = 12 // class, weight and body size
)

// ParseFrame parses the first frame in buf. n is the frame's length in buf; n == 0 without an error means that the frame is still
// incomplete. ParseFrame does not allocate for a valid frame, and rejects an oversized one as soon as its head is in buf.
//
// frameMax is the current limit. The payload alone may be that long, which is 8 bytes more than spec 4.2.3 allows: clients get this wrong,
// and RabbitMQ tolerates it. 0 has no special meaning: a caller that has negotiated "no limit" passes the largest size it can handle.
//
// An error with n == 0 means that framing is lost: the caller should report the error and stop reading. An error with n > 0 means that the
// frame, which is returned too, is complete but malformed: an unknown type, a method without an id, a content header without a size, or a
// heartbeat with a payload. A caller that is already closing may skip that frame.
func ParseFrame(buf []byte, frameMax uint32) (f Frame, n int, err error) {
	if len(buf) < frameHead {
		return Frame{}, 0, nil
	}
	f.Type = buf[0]
	f.Channel = binary.BigEndian.Uint16(buf[1:])
	size := binary.BigEndian.Uint32(buf[3:])
	if size > frameMax {
		return Frame{}, 0, frameTooLarge(f, size, frameMax)
	}
	if uint64(len(buf)) < uint64(size)+FrameOverhead {
		return Frame{}, 0, nil
	}
	end := frameHead + int(size)
	f.Payload = buf[frameHead:end:end]
	if buf[end] != FrameEnd {
		return Frame{}, 0, invalidEnd(f, buf[end])
	}
	if !f.wellFormed() {
		return f, end + 1, unknownFrame(f)
	}
	return f, end + 1, nil
}

// wellFormed reports whether the type is known and the payload size is valid for it.
func (f Frame) wellFormed() bool {
	switch f.Type {
	case FrameMethod:
		return len(f.Payload) >= methodHead
	case FrameHeader:
		return len(f.Payload) >= contentHeaderHead
	case FrameBody:
		return true
	case FrameHeartbeat:
		return len(f.Payload) == 0
	}
	return false
}

// AppendFrameHead appends the 7 bytes that precede a payload of the given size. The caller must append the payload and FrameEnd.
func AppendFrameHead(dst []byte, frameType byte, channel uint16, size uint32) []byte {
	dst = append(dst, frameType)
	dst = binary.BigEndian.AppendUint16(dst, channel)
	return binary.BigEndian.AppendUint32(dst, size)
}

// AppendFrame appends a complete frame.
func AppendFrame(dst []byte, f Frame) []byte {
	dst = AppendFrameHead(dst, f.Type, f.Channel, uint32(len(f.Payload)))
	dst = append(dst, f.Payload...)
	return append(dst, FrameEnd)
}

// AppendHeartbeat appends a heartbeat frame (spec 4.2.7).
func AppendHeartbeat(dst []byte) []byte {
	return AppendFrame(dst, Frame{Type: FrameHeartbeat})
}

// ProtocolHeaderSize is the length of the protocol header (spec 4.2.2).
const ProtocolHeaderSize = 8

// ProtocolHeader is the AMQP 0-9-1 protocol header, which a client sends first.
const ProtocolHeader = "AMQP\x00\x00\x09\x01"

// saslHeader is the header of AMQP 1.0 with SASL, RabbitMQ 4's default reply to an unsupported header.
const saslHeader = "AMQP\x03\x01\x00\x00"

// Version is a protocol version, for instance 0-9-1.
type Version struct{ Major, Minor, Revision uint8 }

// ParseProtocolHeader parses the first bytes of a connection (spec 4.2.2). It returns the requested version, or else the header to send
// back before closing. Both accepted versions, 0-9 and 0-9-1, are served as 0-9-1, and connection.start announces 0-9 for either. A client
// that asks for AMQP 1.0 with SASL is sent the 0-9-1 header.
func ParseProtocolHeader(head [ProtocolHeaderSize]byte) (v Version, refusal string) {
	switch string(head[:]) {
	case ProtocolHeader:
		return Version{0, 9, 1}, ""
	case "AMQP\x01\x01\x00\x09":
		return Version{0, 9, 0}, ""
	case saslHeader:
		return Version{}, ProtocolHeader
	}
	if string(head[:6]) == "AMQP\x00\x00" && head[6] >= 9 {
		return Version{}, ProtocolHeader
	}
	return Version{}, saslHeader
}
