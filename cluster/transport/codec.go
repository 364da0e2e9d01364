package transport

import (
	"bytes"
	"fmt"

	"google.golang.org/grpc/mem"

	"github.com/warrenmq/warren/store/scratch"
)

// codec passes bytes through unchanged: it sends a [][]byte, and receives into a *[]byte or a *mem.Buffer, which the caller must free.
type codec struct{}

// Name implements encoding.CodecV2.
func (codec) Name() string { return "bytes" }

// Marshal implements encoding.CodecV2.
func (codec) Marshal(v any) (mem.BufferSlice, error) {
	parts, ok := v.([][]byte)
	if !ok {
		return nil, fmt.Errorf("transport: %T cannot be sent", v)
	}
	out := make(mem.BufferSlice, len(parts))
	for i, part := range parts {
		out[i] = mem.SliceBuffer(part)
	}
	return out, nil
}

// Unmarshal implements encoding.CodecV2.
func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch into := v.(type) {
	case *[]byte:
		*into = joined(data)
	case *mem.Buffer:
		*into = data.MaterializeToBuffer(buffers{})
	default:
		return fmt.Errorf("transport: bytes cannot be received as %T", v)
	}
	return nil
}

// joined is BufferSlice.Materialize without zeroing the memory first.
func joined(data mem.BufferSlice) []byte {
	parts := make([][]byte, 0, 16)
	for _, part := range data {
		parts = append(parts, part.ReadOnlyData())
	}
	return bytes.Join(parts, nil)
}

// buffers is the pool that gRPC reads into. gRPC's own pool zeroes each buffer, although it is overwritten immediately.
type buffers struct{}

// Get implements mem.BufferPool.
func (buffers) Get(length int) *[]byte { return new(scratch.Get(length)[:length]) }

// Put implements mem.BufferPool.
func (buffers) Put(memory *[]byte) { scratch.Put(*memory) }
