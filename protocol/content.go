package protocol

import (
	"encoding/binary"
	"math"
)

// ContentHeader is the payload of a content header frame (spec 4.2.6.1).
type ContentHeader struct {
	Class      uint16
	Weight     uint16 // must be 0
	BodySize   uint64 // as claimed by the peer; not checked here
	Properties []byte // borrowed; for ParseProperties
}

// ParseContentHeader decodes the payload of a header frame. It never fails for a frame that [ParseFrame] has accepted.
func ParseContentHeader(payload []byte) (ContentHeader, error) {
	if len(payload) < contentHeaderHead {
		return ContentHeader{}, &Error{Code: CodeFrameError, Text: "content header is truncated"}
	}
	return ContentHeader{
		Class:      binary.BigEndian.Uint16(payload),
		Weight:     binary.BigEndian.Uint16(payload[2:]),
		BodySize:   binary.BigEndian.Uint64(payload[4:]),
		Properties: payload[contentHeaderHead:],
	}, nil
}

// classBasic is the only class with content.
const classBasic = uint16(BasicPublishID >> 16)

// noProperties is the encoding of an empty property list.
const noProperties = "\x00\x00"

// AppendContentHeaderFrame appends a content header frame of class basic. properties may be nil if there are none.
func AppendContentHeaderFrame(dst []byte, channel uint16, bodySize uint64, properties []byte) []byte {
	size := contentHeaderHead + max(len(properties), len(noProperties))
	dst = AppendFrameHead(dst, FrameHeader, channel, uint32(size))
	dst = binary.BigEndian.AppendUint32(dst, uint32(classBasic)<<16) // and weight 0
	dst = binary.BigEndian.AppendUint64(dst, bodySize)
	if len(properties) == 0 {
		dst = append(dst, noProperties...)
	}
	dst = append(dst, properties...)
	return append(dst, FrameEnd)
}

// AppendBodyFrames appends body in frames of at most frameMax bytes each. It appends nothing for an empty body (spec 4.2.6.2). frameMax
// must be greater than [FrameOverhead].
func AppendBodyFrames(dst []byte, channel uint16, body []byte, frameMax uint32) []byte {
	chunkMax := bodyChunkMax(frameMax)
	for len(body) > 0 {
		chunk := body[:min(len(body), chunkMax)]
		dst = AppendFrameHead(dst, FrameBody, channel, uint32(len(chunk)))
		dst = append(dst, chunk...)
		dst = append(dst, FrameEnd)
		body = body[len(chunk):]
	}
	return dst
}

// bodyChunkMax returns the maximum number of body bytes in one frame.
func bodyChunkMax(frameMax uint32) int {
	if frameMax <= FrameOverhead {
		bug("a frame-max of %d", frameMax)
	}
	return int(min(frameMax-FrameOverhead, math.MaxInt32))
}

// AppendContent appends the header and body frames of a message, which follow basic.publish, basic.return and basic.get-ok.
func AppendContent(dst []byte, channel uint16, properties, body []byte, frameMax uint32) []byte {
	dst = AppendContentHeaderFrame(dst, channel, uint64(len(body)), properties)
	return AppendBodyFrames(dst, channel, body, frameMax)
}
