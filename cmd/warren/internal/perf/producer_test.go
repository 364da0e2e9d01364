package perf

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestBodiesDoNotCompress: else a broker that compresses would have less to write than the load says.
func TestBodiesDoNotCompress(t *testing.T) {
	p := &producer{test: &test{options: &options{size: 1024}}, conn: &conn{max: 131072}, methods: [][]byte{nil}, props: []byte{0, 0}}
	var out []byte
	for n := range uint64(50) {
		if err := p.send(&out, n, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.BestCompression)
	w.Write(out)
	w.Close()
	if packed.Len() < 50*1000 {
		t.Errorf("50 bodies of 1 KiB are packed into %d bytes", packed.Len())
	}
}

// TestAMessageIsNotOlderThanTheWriteBeforeIt, if it has no schedule: its latency would include that of others, and the run would go on beyond its time.
func TestAMessageIsNotOlderThanTheWriteBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		p := &producer{
			test: &test{options: &options{size: burst, rate: -1}, began: time.Now()}, conn: &conn{Conn: near, max: 131072},
			meter: &meter{}, methods: [][]byte{{0}}, props: []byte{0, 0},
		}
		p.make(burst)
		ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
		defer cancel()
		go func() { _ = p.publish(ctx); _ = near.Close() }()
		message, n := make([]byte, 1+len(p.content)), 0
		for ; ; n++ {
			time.Sleep(time.Second)
			if _, err := io.ReadFull(far, message); err != nil {
				break
			}
			if age := time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(message[1+p.stamp:])))); age != time.Second {
				t.Errorf("message %d has waited for a second, and says %v", n, age)
			}
		}
		if n != 5 {
			t.Errorf("%d messages were sent", n)
		}
	})
}
