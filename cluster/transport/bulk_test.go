package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/metadata"
)

// wire is a dialed connection that counts what passes, and can swallow either direction.
type wire struct {
	net.Conn
	written, reads atomic.Int64
	mute, deaf     atomic.Bool
	stall          atomic.Pointer[chan struct{}] // writes wait until it is closed
	closed         chan struct{}                 // capacity 1
}

func (w *wire) Write(p []byte) (int, error) {
	if stall := w.stall.Load(); stall != nil {
		<-*stall
	}
	if w.written.Add(int64(len(p))); w.mute.Load() {
		return len(p), nil
	}
	return w.Conn.Write(p)
}

func (w *wire) Read(p []byte) (int, error) {
	for {
		if n, err := w.Conn.Read(p); err != nil || !w.deaf.Load() {
			w.reads.Add(1)
			return n, err
		}
	}
}

func (w *wire) Close() error {
	select {
	case w.closed <- struct{}{}:
	default: // it was closed before
	}
	return w.Conn.Close()
}

// keeper is a handler that keeps the data itself where it may.
type keeper struct{ *handler }

func (k keeper) Receive(from uint64, lane Lane, data []byte) {
	if lane == Raft {
		data = bytes.Clone(data)
	}
	k.heard <- noted{from: from, lane: lane, data: data, what: "received"}
}

// pair is a node that sends to another.
type pair struct {
	t        *testing.T
	from, to *node
	wires    chan *wire // all but the first
	first    atomic.Pointer[wire]
	refuse   atomic.Bool // further connections
	refused  chan struct{}
	sent     uint32
}

func newPair(t *testing.T, o Options) *pair {
	p := &pair{t: t, wires: make(chan *wire, 100), refused: make(chan struct{}, 100)}
	start := func(id uint64) *node {
		h := &handler{t: t, heard: make(chan noted, 1<<16)}
		o.Node, o.Handler, o.Logger, o.Dial = id, keeper{h}, zerolog.Nop(), p.dial
		n := &node{Transport: New(o), handler: h}
		t.Cleanup(n.Close)
		return n
	}
	p.from, p.to = start(1), start(2)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.to.address = l.Addr().String()
	p.to.Listen(l)
	p.from.Peer(2, "", p.to.address)
	for lane := range lanes {
		p.from.wait("found", lane)
	}
	return p
}

func (p *pair) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p.refuse.Load() {
		p.refused <- struct{}{}
		return nil, syscall.ECONNREFUSED
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	w := &wire{Conn: conn, closed: make(chan struct{}, 1)}
	if !p.first.CompareAndSwap(nil, w) {
		p.wires <- w
	}
	return w, nil
}

// pass sends a burst of short and long messages, and checks them when all have arrived.
func (p *pair) pass(lane Lane) {
	p.t.Helper()
	var want [][]byte
	for _, size := range []int{0, bulkFrom, 1, 3 * bulkBuffer, 300, 1 << 20, 5} {
		p.sent++
		head, body := binary.LittleEndian.AppendUint32(nil, p.sent), bytes.Repeat([]byte{byte(p.sent)}, size)
		if err := p.from.Send(2, lane, head, body); err != nil {
			p.t.Fatal(err)
		}
		want = append(want, append(head[:4:4], body...))
	}
	got := make([][]byte, len(want))
	for i := range got {
		got[i] = p.to.wait("received", lane).data
	}
	for i := range got {
		if !bytes.Equal(got[i], want[i]) {
			p.t.Fatalf("lane %d: in place of %.6x with %d bytes came %.6x with %d", lane, want[i], len(want[i]), got[i], len(got[i]))
		}
	}
}

// move passes messages until a bulk connection carries them, and returns it.
func (p *pair) move(lane Lane) *wire {
	p.t.Helper()
	p.pass(lane)
	bulk := within(p.t, p.wires, "no further connection is made")
	for deadline := time.Now().Add(patience); bulk.written.Load() < 1<<20; p.pass(lane) {
		if time.Now().After(deadline) {
			p.t.Fatal("the lane stays on its stream")
		}
	}
	return bulk
}

// nothingLost fails if a lane was closed.
func (p *pair) nothingLost() {
	p.t.Helper()
	if len(p.from.heard)+len(p.from.early) > 0 {
		p.t.Fatal("a lane was lost")
	}
}

func within[T any](t *testing.T, from <-chan T, otherwise string) (got T) {
	t.Helper()
	select {
	case got = <-from:
	case <-time.After(patience):
		t.Fatal(otherwise)
	}
	return got
}

// mutualTLS returns a configuration for both ends, which trusts only its own certificate.
func mutualTLS(t *testing.T) *tls.Config {
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	own, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(own)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      roots, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

func TestABusyLaneMovesToABulkConnection(t *testing.T) {
	for name, secure := range map[string]*tls.Config{"plain": nil, "TLS": mutualTLS(t)} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, Options{TLS: secure})
			for _, lane := range []Lane{Raft, Calls} {
				p.move(lane)
				before := p.first.Load().written.Load()
				for range 10 {
					p.pass(lane)
				}
				if more := p.first.Load().written.Load() - before; more > bulkFrom {
					t.Errorf("lane %d: %d more bytes took the first connection", lane, more)
				}
			}
			p.nothingLost()
		})
	}
}

func TestALaneStaysOnItsStreamIfFurtherConnectionsFail(t *testing.T) {
	p := newPair(t, Options{})
	p.refuse.Store(true)
	p.pass(Raft)
	within(t, p.refused, "no further connection is tried")
	for range 10 {
		p.pass(Raft)
	}
	if p.nothingLost(); len(p.refused) > 0 {
		t.Errorf("it was tried %d more times", len(p.refused))
	}
}

// TestALaneIsLostWithItsBulkConnection though its stream is fine: whoever sends must learn that messages may be missing.
func TestALaneIsLostWithItsBulkConnection(t *testing.T) {
	for name, harm := range map[string]func(*wire){
		"closed":          func(w *wire) { w.Conn.Close() },
		"nothing arrives": func(w *wire) { w.mute.Store(true) },
		"nothing returns": func(w *wire) { w.deaf.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPair(t, Options{Silence: 3 * time.Second})
			bulk := p.move(Calls)
			harm(bulk)
			p.from.wait("lost", Calls)
			within(t, bulk.closed, "the connection stays open")
			p.from.wait("found", Calls)
			p.move(Calls)
			p.nothingLost() // of the other lanes
		})
	}
}

func TestABulkConnectionEndsWithItsStream(t *testing.T) {
	p := newPair(t, Options{Silence: time.Hour})
	bulk := p.move(Raft)
	p.first.Load().Conn.Close()
	p.from.wait("lost", Raft)
	within(t, bulk.closed, "the connection stays open")
}

func TestAnIdleBulkConnectionStays(t *testing.T) {
	t.Parallel()
	p := newPair(t, Options{Silence: 2 * time.Second})
	bulk := p.move(Raft)
	for every, until := time.Tick(p.from.Silence/beats), bulk.reads.Load()+2*beats; bulk.reads.Load() < until; <-every {
		p.nothingLost()
	}
	p.pass(Raft)
	p.nothingLost()
}

// admits reports whether a node answers a bulk connection that shows a ticket.
func admits(t *testing.T, n *node, secure *tls.Config, ticket string) bool {
	t.Helper()
	raw, err := net.Dial("tcp", n.address)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	secure = secure.Clone()
	secure.ServerName, secure.NextProtos = "127.0.0.1", []string{messageALPN}
	conn := tls.Client(raw, secure)
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err = conn.Write(append([]byte{bulkMark}, ticket...)); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		t.Fatal("the connection is neither answered nor closed")
	}
	return err == nil
}

func TestWhoGetsABulkConnection(t *testing.T) {
	secure := mutualTLS(t)
	n := newPair(t, Options{TLS: secure}).to
	ticket := n.invite(t.Context()).ticket
	stranger := mutualTLS(t)
	stranger.RootCAs = secure.RootCAs
	if admits(t, n, stranger, ticket) {
		t.Error("a ticket replaces the certificate")
	}
	if admits(t, n, secure, rand.Text()) {
		t.Error("a certificate replaces the ticket")
	}
	if !admits(t, n, secure, ticket) {
		t.Error("both together are refused")
	}
	if admits(t, n, secure, ticket) {
		t.Error("a ticket is valid twice")
	}
}

func TestOnlyADirectConnectionWithATicketHasBulk(t *testing.T) {
	invited, direct, bypassed := metadata.Pairs(headerTicket, "t"), &peer{}, &peer{}
	bypassed.bypass.Store(&bypass{})
	if got := [3]string{direct.ticket(invited), direct.ticket(metadata.MD{}), bypassed.ticket(invited)}; got != [3]string{"t"} {
		t.Errorf("invited, of the first release, bypassed: %q", got)
	}
}

// FuzzBulkConn: whatever arrives, the batches are what their lengths say, and no part of one is handed on.
func FuzzBulkConn(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x02\x00\x00\x00ab\x03\x00\x00\x00cd"), true)
	f.Add([]byte("\xff\xff\xff\xffab"), false)
	f.Fuzz(func(t *testing.T, data []byte, lend bool) {
		var want, got [][]byte
		for rest := data; len(rest) >= 4; {
			n := int64(binary.LittleEndian.Uint32(rest))
			if n > 1<<20 && n <= receiveMax {
				t.Skip("it would only allocate")
			} else if n > int64(len(rest)-4) {
				break
			} else if n > 0 {
				want = append(want, rest[4:4+n])
			}
			rest = rest[4+n:]
		}
		c := &bulkConn{in: bufio.NewReaderSize(bytes.NewReader(data), 16)}
		err := c.receive(lend, func(batch []byte) error { got = append(got, bytes.Clone(batch)); return nil })
		if err == nil || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("%q, %v; want %q and an error", got, err, want)
		}
	})
}
