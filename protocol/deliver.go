package protocol

import (
	"encoding/binary"
	"slices"
)

// DeliverPrefix is the encoded prefix that all deliveries to one consumer share: frame head, method id and consumer tag.
type DeliverPrefix struct {
	channel uint16
	encoded []byte
}

// Delivery holds the fields that differ between deliveries to one consumer. The slices are only read.
type Delivery struct {
	Tag         uint64
	Redelivered bool
	Exchange    []byte
	RoutingKey  []byte
	Properties  []byte // as in ContentHeader
	Body        []byte
}

// NewDeliverPrefix encodes the prefix for a consumer.
func NewDeliverPrefix(channel uint16, consumerTag string) DeliverPrefix {
	encoded := AppendFrameHead(nil, FrameMethod, channel, 0)
	encoded = binary.BigEndian.AppendUint32(encoded, uint32(BasicDeliverID))
	return DeliverPrefix{channel, appendShortstr(encoded, consumerTag)}
}

// Append appends all frames of a delivery: basic.deliver and its content. The result equals that of [AppendMethodFrame] followed by [AppendContent].
func (p DeliverPrefix) Append(dst []byte, d *Delivery, frameMax uint32) []byte {
	const fixed = 64 // upper bound for the other bytes, if the body fits one frame
	size := len(p.encoded) + len(d.Exchange) + len(d.RoutingKey) + len(d.Properties) + len(d.Body)
	dst = p.AppendHead(slices.Grow(dst, size+fixed), d)
	return AppendBodyFrames(dst, p.channel, d.Body, frameMax)
}

// AppendHead appends the method and header frames of a delivery. The caller must append the body frames: see [AppendBodyFrames].
func (p DeliverPrefix) AppendHead(dst []byte, d *Delivery) []byte {
	start := len(dst)
	dst = append(dst, p.encoded...)
	dst = binary.BigEndian.AppendUint64(dst, d.Tag)
	dst = append(dst, bit(d.Redelivered))
	dst = appendShortstr(dst, d.Exchange)
	dst = appendShortstr(dst, d.RoutingKey)
	binary.BigEndian.PutUint32(dst[start+3:], uint32(len(dst)-start-frameHead))
	dst = append(dst, FrameEnd)
	return AppendContentHeaderFrame(dst, p.channel, uint64(len(d.Body)), d.Properties)
}
