package perf

import (
	"bytes"
	"compress/flate"
	"testing"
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
