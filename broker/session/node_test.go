package session

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

const patience = 20 * time.Second

// node is what sessions need around them: metadata and one group in memory, and a socket to arrive at.
type node struct {
	t        *testing.T
	env      *Env
	editor   *topology.Editor
	group    *group.Group
	listener net.Listener
	bugs     atomic.Int64 // that were logged
	losses   atomic.Int64
	away     atomic.Bool   // the metadata store takes nothing
	slow     atomic.Bool   // what it takes is on the disk after syncTime
	damaged  atomic.Bool   // there is no way to the group
	refuses  atomic.Bool   // the group takes nothing new
	dead     atomic.Bool   // batches are answered as if the group had died with its node
	deaf     time.Duration // after which the group hears of changes of the metadata

	mu     sync.Mutex // guards what follows
	held   bool       // the group has no leader: what it is told waits
	behind []func()

	deferred  atomic.Bool            // the last batch was deferrable
	early     atomic.Bool            // it was early
	synced    atomic.Int64           // batches that were not
	waiting   atomic.Int64           // bytes that were proposed while the group was held
	published atomic.Int64           // messages in these
	onHandle  atomic.Pointer[func()] // called when a session asks for its way to the group
}

const syncTime = time.Second

// store is metadata that is away at times, or slow.
type store struct {
	*meta.Memory
	away, slow *atomic.Bool
}

// Commit implements meta.Store.
func (s store) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if s.away.Load() {
		return 0, meta.ErrUnavailable
	}
	if done := durable; done != nil && s.slow.Load() {
		durable = func(err error) { time.AfterFunc(syncTime, func() { done(err) }) }
	}
	return s.Memory.Commit(ctx, t, durable)
}

func newNode(t *testing.T) *node {
	t.Helper()
	n := newSilentNode(t)
	n.listen()
	return n
}

// newSilentNode makes a node without a socket, for tests that move the clock (testing/synctest).
func newSilentNode(t *testing.T) *node {
	t.Helper()
	n := &node{t: t}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	editor, err := topology.Open(context.Background(), store{meta.NewMemory(nil, 0), &n.away, &n.slow}, topology.Options{
		Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 },
	})
	must(err)
	n.editor = editor
	hash, err := auth.Hash(auth.SHA256, "guest")
	must(err)
	must(editor.Bootstrap(context.Background(), topology.Defaults{
		VHost: "/", User: "guest", Record: topology.UserRecord{PasswordHash: hash, Algorithm: auth.SHA256},
		Configure: ".*", Write: ".*", Read: ".*",
	}))
	inboxes := group.NewInboxes(1)
	clock := func() int64 { return time.Now().UnixMilli() }
	n.group, err = group.Open(1, oplog.DirectHost{Clock: clock}, []uint64{1}, inboxes, group.Hooks{
		Catalog: editor.Catalog, Fatal: func(err error) { t.Error(err) }, FirstSession: 1,
		QueueGone: func(_ queue.ID, done func()) { done() }, DeadLetters: func(*group.Group, queue.ID) {},
	}, zerolog.Nop())
	must(err)
	current := make(chan struct{}) // from then on it hears of queues as n.deaf says
	must(n.group.Ask(func(*queue.Set) { close(current) }))
	<-current
	editor.Listen(func(c topology.Change) {
		if n.deaf == 0 {
			n.group.Follow(c.Queues)
			return
		}
		time.AfterFunc(n.deaf, func() { n.group.Follow(c.Queues) })
	})
	n.env = &Env{
		Settings: Settings{
			FrameMax: 131072, ChannelMax: 2047, Heartbeat: 60, MaxMessageSize: 16 << 20, HandshakeTimeout: patience,
			Product: "RabbitMQ", Version: "4.3.6",
		},
		Node: 1, Editor: editor, Authority: &auth.Authority{Catalog: editor.Catalog}, Groups: n, Inboxes: inboxes,
		Logger: zerolog.New(n), Registry: NewRegistry(0), Numbers: &atomic.Uint64{}, Alarms: &limits.Alarms{}, Budgets: &limits.Budgets{}, Replies: NewReplies(1),
	}
	t.Cleanup(func() {
		n.lift()
		n.env.Registry.Each(func(s *Session) { s.Abort(); <-s.Ended() })
		n.group.Close()
	})
	return n
}

// listen serves connections until the test ends.
func (n *node) listen() {
	n.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	n.listener = l
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go New(n.env, conn).Serve()
		}
	}()
	n.t.Cleanup(func() {
		l.Close()
		<-done
	})
}

// Write takes the log and counts bugs and lost connections in it.
func (n *node) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`"bug"`)) {
		n.bugs.Add(1)
	}
	if bytes.Contains(line, []byte(`"connection lost"`)) {
		n.losses.Add(1)
	}
	return len(line), nil
}

// Handle implements Groups.
func (n *node) Handle(uint64) (dispatch.Handle, error) {
	if f := n.onHandle.Load(); f != nil {
		(*f)()
	}
	if n.damaged.Load() {
		return nil, errors.New("the group is damaged")
	}
	return dispatch.Unshared{Group: n}, nil
}

// Propose implements dispatch.Handle, for Unshared.
func (n *node) Propose(b oplog.Batch) error {
	n.deferred.Store(b.Deferrable)
	if n.early.Store(b.Early); !b.Early {
		n.synced.Add(1)
	}
	if n.dead.Load() {
		return n.lose(b)
	}
	if n.refuses.Load() {
		to := queue.SessionKey{Node: b.From.Node, Session: b.From.Session}
		rest, turned, err := queue.RejectNew(b.Data, true, true, func(e queue.Effect) {
			n.env.Inboxes.Post(to, []group.Event{{Effect: e, Group: 1}})
		})
		if err != nil || len(rest) == 0 {
			return errors.Join(err, dispatch.ErrRefused)
		}
		b.Data = rest
		if turned.Messages > 0 {
			return errors.Join(n.take(b), dispatch.ErrUnpublished)
		}
	}
	return n.take(b)
}

// lose answers a batch as the route to a dead group does. The group only learns its number.
func (n *node) lose(b oplog.Batch) error {
	route := attach.NewClient(attach.Options{Group: 1, Node: b.From.Node, Owner: b.From.Node + 1})
	route.Lives(map[uint64]uint64{})
	said, err := route.Propose(b, true)
	n.env.Inboxes.Post(queue.SessionKey{Node: b.From.Node, Session: b.From.Session}, said)
	return errors.Join(err, n.take(oplog.Batch{From: b.From, Data: queue.Encode(&queue.Detach{})}))
}

// take hands a batch to the group.
func (n *node) take(b oplog.Batch) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.held {
		return n.group.Propose(b)
	}
	n.waiting.Add(int64(len(b.Data)))
	_, all, err := queue.RejectNew(b.Data, true, false, func(queue.Effect) {})
	n.published.Add(int64(all.Messages))
	n.behind = append(n.behind, func() { _ = n.group.Propose(b) })
	return err
}

// step lets a held group do what it has been told so far.
func (n *node) step() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, propose := range n.behind {
		propose()
	}
	n.behind = nil
}

// hold lets the group do nothing until lift.
func (n *node) hold() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held = true
}

func (n *node) lift() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held = false
	for _, propose := range n.behind {
		propose()
	}
	n.behind = nil
}

// Counts implements Groups.
func (n *node) Counts(_ uint64, id queue.ID, done func(queue.Counts, bool)) {
	if n.group.Do(func(*queue.Set) { done(n.group.Counts(id), true) }) != nil {
		done(queue.Counts{}, false)
	}
}

// Silent implements Groups.
func (*node) Silent() bool { return false }

// AwaitOwners implements Groups.
func (*node) AwaitOwners(iter.Seq[*topology.Queue], <-chan struct{}) {}

// dial connects as an application does.
func (n *node) dial() *amqp.Connection {
	n.t.Helper()
	conn, err := amqp.Dial("amqp://guest:guest@" + n.listener.Addr().String())
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { conn.Close() })
	return conn
}

// channel opens a channel on a connection of its own.
func (n *node) channel() *amqp.Channel {
	n.t.Helper()
	ch, err := n.dial().Channel()
	if err != nil {
		n.t.Fatal(err)
	}
	return ch
}

// eventually polls until the condition holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatalf("does not happen: %s", what)
		}
	}
}
