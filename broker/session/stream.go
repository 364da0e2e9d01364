package session

import (
	"bytes"
	"math"
	"slices"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// streamOptions holds the arguments of a stream consumer.
type streamOptions struct {
	from       queue.StreamOffset
	filters    []uint32
	unfiltered bool
}

// checkStream parses the stream-only consumer arguments, and checks the requirements for consuming from a stream.
func (w *consumeRequest) checkStream(q *topology.Queue, where string) *protocol.Error {
	if q.Type != "stream" {
		return nil
	}
	if value, ok := w.Arguments.Lookup("x-stream-offset"); ok {
		if w.stream.from, ok = streamOffset(value); !ok {
			return protocol.PreconditionFailed("invalid arg 'x-stream-offset' for %s: {invalid_stream_offset_arg,{%s,%s}}",
				where, value.TypeName(), protocol.ErlangTerm(value.Decode()))
		}
	}
	if value, ok := w.Arguments.Lookup("x-stream-match-unfiltered"); ok {
		w.stream.unfiltered, _ = value.Bool()
	}
	if value, ok := w.Arguments.Lookup("x-stream-filter"); ok {
		w.stream.filters = streamFilters(value)
		// An empty filter value matches the messages that have no filter value.
		w.stream.unfiltered = w.stream.unfiltered || slices.Contains(w.stream.filters, queue.FilterHash(nil))
	}
	switch {
	case w.prefetch == 0:
		return protocol.PreconditionFailed("consumer prefetch count is not set for stream %s", where)
	case w.NoAck:
		return protocol.Errorf(protocol.CodeNotImplemented, "automatic acknowledgement not supported by stream %s", where)
	}
	return nil
}

// streamOffset parses x-stream-offset: a keyword, an offset, a timestamp or an age.
func streamOffset(value protocol.RawValue) (queue.StreamOffset, bool) {
	if n, ok := value.Int(); ok {
		return queue.StreamOffset{Kind: queue.OffsetAbsolute, Value: n}, true
	}
	if value.Tag == 'T' {
		seconds, _ := value.Decode().(protocol.Timestamp)
		return queue.StreamOffset{Kind: queue.OffsetTime, Value: int64(min(seconds, math.MaxInt64/1000)) * 1000}, true
	}
	text, _ := value.Bytes()
	switch string(text) {
	case "first":
		return queue.StreamOffset{Kind: queue.OffsetFirst}, true
	case "last":
		return queue.StreamOffset{Kind: queue.OffsetLast}, true
	case "next":
		return queue.StreamOffset{Kind: queue.OffsetNext}, true
	}
	ago, ok := check.ParseAge(string(text))
	return queue.StreamOffset{Kind: queue.OffsetAgo, Value: ago}, ok
}

// streamFilters reads x-stream-filter: one value or several.
func streamFilters(value protocol.RawValue) (hashes []uint32) {
	if text, ok := value.Bytes(); ok {
		return []uint32{queue.FilterHash(routing.FilterValue(text))}
	}
	list, _ := value.Array()
	for element := range list.Each {
		if text, ok := element.Bytes(); ok {
			hashes = append(hashes, queue.FilterHash(routing.FilterValue(text)))
		}
	}
	return hashes
}

// streamBuffers is the memory in which the properties of consecutive deliveries are rewritten.
type streamBuffers struct{ headers, props []byte }

// streamed returns a message's properties as a stream consumer receives them: with the offset, always with a delivery mode, and without
// what a RabbitMQ stream drops (the cluster id, a publisher's x-death, and tables and arrays other than CC whose names do not begin with x-).
// They are valid until the next call.
func (b *streamBuffers) streamed(props []byte, offset uint64, deadLetter bool) []byte {
	p := protocol.Properties(props)
	headers, _ := p.Headers()
	kept := slices.Grow(b.headers[:0], len(headers)+addedHeaders)
	for key, value := range headers.Each {
		nested := value.Tag == 'F' || value.Tag == 'A' && string(key) != "CC"
		switch {
		case nested && (!bytes.HasPrefix(key, []byte("x-")) || string(key) == "x-death" && !deadLetter), string(key) == "x-stream-offset":
		case value.Tag == 'x':
			kept = appendHeader(kept, key, protocol.RawValue{Tag: 'S', Data: value.Data})
		default:
			kept = appendHeader(kept, key, value)
		}
	}
	kept = protocol.AppendField(kept, "x-stream-offset", int64(offset))
	out := protocol.Properties(protocol.AppendWithHeaders(slices.Grow(b.props[:0], len(props)+addedHeaders), p, kept))
	b.headers, b.props = kept, out
	if _, ok := out.DeliveryMode(); !ok {
		out = protocol.AppendWithDeliveryMode(nil, out, 1)
	}
	if _, ok := out.ClusterID(); ok {
		out = protocol.AppendWithout(nil, out, protocol.FlagClusterID)
	}
	return out
}
