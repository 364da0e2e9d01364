package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// meteredFS counts the reads of the value log. With spoilt, each has a wrong bit.
type meteredFS struct {
	vfs.FS
	reads, bytes atomic.Int64
	spoilt       atomic.Bool
}

type meteredFile struct {
	vfs.File
	fs *meteredFS
}

func (fs *meteredFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || !strings.HasSuffix(name, ".values") {
		return f, err
	}
	return &meteredFile{f, fs}, nil
}

func (f *meteredFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	f.fs.reads.Add(1)
	if f.fs.bytes.Add(int64(n)); f.fs.spoilt.Load() {
		p[0] ^= 1
	}
	return n, err
}

// A burst has burstMessages of messageBytes each.
const burstMessages, messageBytes = 240, 1 << 10

// burstLog is a machine whose batches are bursts of messages. A batch of one byte changes nothing.
type burstLog struct {
	log      oplog.Log
	messages []oplog.Span // without a length once they are dead
	applied  chan struct{}
	state    []byte // of its snapshots
	written  int    // by all of them
	walks    int    // calls of Live
}

func (*burstLog) Lead(bool)               {}
func (*burstLog) Restore(io.Reader) error { return errors.ErrUnsupported }

func (m *burstLog) Snapshot(w io.Writer) error {
	n, err := w.Write(m.state)
	m.written += n
	return err
}

func (m *burstLog) Apply(list []oplog.Entry) {
	for _, e := range list {
		for _, b := range e.Batches {
			for i := range uint32(len(b.Data) / messageBytes) {
				m.messages = append(m.messages, oplog.Span{Index: e.Index, Offset: b.At + i*messageBytes, Length: messageBytes})
				m.log.Account(e.Index, messageBytes)
			}
			m.applied <- struct{}{}
		}
	}
}

func (m *burstLog) Live(from, to uint64, visit func(oplog.Span)) {
	m.walks++
	for _, s := range m.messages {
		if s.Length > 0 && from <= s.Index && s.Index < to {
			visit(s)
		}
	}
}

func burstBody(message int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%8d", message), messageBytes/8)
}

func (n *node) backlog(t *testing.T, bursts int) *burstLog {
	t.Helper()
	m := &burstLog{applied: make(chan struct{}, 1)}
	m.log = n.open(1, m)
	m.publish(t, bursts)
	return m
}

func (m *burstLog) publish(t *testing.T, bursts int) {
	t.Helper()
	for range bursts {
		var data []byte
		for i := range burstMessages {
			data = append(data, burstBody(len(m.messages)+i)...)
		}
		must(t, m.log.Propose(oplog.Batch{Data: data}))
		<-m.applied
	}
}

// deliver reads messages as deliveries do, and checks them.
func (m *burstLog) deliver(t *testing.T, order []int) {
	t.Helper()
	on(t, m.log, func() {
		for _, i := range order {
			if data, err := m.log.Read(m.messages[i]); !bytes.Equal(data, burstBody(i)) {
				t.Errorf("message %d is %.16q, %v", i, data, err)
				return
			}
		}
	})
}

// inPasses returns the numbers below count: every step-th from 0, then every step-th from 1, and so on.
func inPasses(count, step int) (order []int) {
	for first := range step {
		for i := first; i < count; i += step {
			order = append(order, i)
		}
	}
	return order
}

// TestWhatABacklogReads in whichever order it leaves. Its entries have 240 messages, and the cache holds a sixth of these.
func TestWhatABacklogReads(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const bursts, count = 64, 64 * burstMessages
	for name, c := range map[string]struct {
		order        []int
		reads, bytes float64 // at most: for a message, and for one of its bytes
	}{
		"in order":                  {inPasses(count, 1), 0.005, 1.01},
		"one of 4 queues":           {inPasses(count, 4)[:count/4], 0.06, 4.3},
		"one of 100 queues":         {inPasses(count, 100)[:count/100], 1, 10},
		"at random":                 {rand.New(rand.NewPCG(1, 2)).Perm(count)[:500], 1, 15},
		"a consumer for each burst": {inPasses(count, burstMessages), 0.08, 2.7},
	} {
		t.Run(name, func(t *testing.T) {
			fs := &meteredFS{FS: vfs.NewMem()}
			n := start(t, fs, Options{CacheBytes: 5 << 19})
			defer n.stop()
			m := n.backlog(t, bursts)
			m.deliver(t, c.order)
			messages := float64(len(c.order))
			if reads, read := float64(fs.reads.Load())/messages, float64(fs.bytes.Load())/messages/messageBytes; reads > c.reads || read > c.bytes || read < 0.5 {
				t.Errorf("%.3f reads for a message, and %.2f times its bytes", reads, read)
			}
		})
	}
}

// TestBrowsingOneOfManyQueuesReadsLittle, and still tells when each message came.
func TestBrowsingOneOfManyQueuesReadsLittle(t *testing.T) {
	fs := &meteredFS{FS: vfs.NewMem()}
	n := start(t, fs, Options{})
	defer n.stop()
	m := n.backlog(t, 1)
	n.now.Store(1500)
	m.publish(t, 1)
	var read oplog.Reader
	on(t, m.log, func() { read = m.log.Reader() })
	var times []int64
	for i := 50; i < len(m.messages); i += burstMessages / 2 {
		data, ms, err := read(m.messages[i])
		if times = append(times, ms); !bytes.Equal(data, burstBody(i)) {
			t.Errorf("message %d is %.16q, %v", i, data, err)
		}
	}
	if !slices.Equal(times, []int64{1000, 1000, 1500, 1500}) || fs.bytes.Load() > 64<<10 {
		t.Errorf("they came at %v, and %d bytes were read", times, fs.bytes.Load())
	}
}

func TestADamagedPartIsNotDelivered(t *testing.T) {
	fs := &meteredFS{FS: vfs.NewMem()}
	n := start(t, fs, Options{CacheBytes: 1})
	defer n.stop()
	m := n.backlog(t, 2)
	fs.spoilt.Store(true)
	on(t, m.log, func() {
		if data, err := m.log.Read(m.messages[100]); !errors.Is(err, oplog.ErrDamaged) || m.log.Damage() == nil {
			t.Errorf("%.16q, %v; the log says %v", data, err, m.log.Damage())
		}
	})
}
