package broker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// stage is one broker or a cluster in a synctest bubble. The test decides when logs commit, who leads them, and what the network carries.
type stage struct {
	t       *testing.T
	advance func(time.Duration) // moves synctest's clock
	brokers []*Broker           // node 1 is the first
	logs    [2]stagedLog
	lines   [3][3]lane // by sender and receiver
	watches [3]lane    // changes of the metadata on their way to each broker
	fences  lane       // writes of the fence; only a test that holds it lets it go
	store   storeLoad
}

func newStage(t *testing.T, nodes int, advance func(time.Duration)) *stage {
	s, shared := &stage{t: t, advance: advance}, meta.NewMemory(nil, 0)
	s.eachLane(func(l *lane) { l.hold(nodes > 1) })
	alive, logger := map[uint64]uint64{}, zerolog.New(s)
	for i := range uint64(nodes) {
		n := stagedNode{s, i + 1}
		config := Config{Node: n.id, NoClients: true, Logger: &logger, Log: n, Meta: stagedMeta{shared, &s.watches[i], &s.store}, Groups: len(s.logs), TransientGroups: 1, LoopbackOnly: []string{}}
		config.Permit = map[string]bool{"global_qos": true, "transient_nonexcl_queues": true}
		if alive[n.id] = 100; nodes > 1 {
			config.Cluster = n.cluster()
		} else {
			config.Meta = shared
		}
		s.watches[i].hold(false)
		b, err := Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		s.brokers = append(s.brokers, b)
	}
	t.Cleanup(s.close)
	for _, b := range s.brokers {
		if nodes > 1 {
			b.Alive(alive)
		}
	}
	s.heal()
	return s
}

func (s *stage) close() {
	s.heal()
	for _, b := range s.brokers {
		if err := b.Close(); err != nil {
			s.t.Error(err)
		}
	}
	s.advance(time.Minute)
}

// Write takes the brokers' log, and fails the test for a bug.
func (s *stage) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`"bug"`)) {
		s.t.Errorf("%s", line)
	}
	return len(line), nil
}

func (s *stage) eachLane(do func(*lane)) {
	for i := range s.logs {
		do(&s.logs[i].proposed)
		for _, c := range s.logs[i].copies {
			do(&c.tasks)
		}
	}
	for i := range s.watches {
		do(&s.watches[i])
	}
	for i := range 9 {
		do(&s.lines[i/3][i%3])
	}
}

// heal ends all faults.
func (s *stage) heal() {
	synctest.Wait()
	for i := range s.logs {
		if s.logs[i].leads() == 0 {
			s.logs[i].elect(uint64(i + 1))
		}
	}
	s.eachLane(func(l *lane) { l.hold(false) })
	synctest.Wait()
}

// cut loses what is on its way between two brokers, and connects them again.
func (s *stage) cut(a, b int) {
	s.lines[a][b].drop()
	s.lines[b][a].drop()
	for from, to := range map[int]int{a: b, b: a} {
		s.lines[from][to].push(func() { s.brokers[to].Lost(uint64(from + 1)); s.brokers[to].Found(uint64(from + 1)) })
	}
}

// lane runs tasks in order, unless it is held.
type lane struct {
	mu            sync.Mutex
	tasks         []func()
	held, running bool
	steps         int // tasks that run though it is held
}

func (l *lane) push(task func()) { l.change(func() { l.tasks = append(l.tasks, task) }) }
func (l *lane) hold(on bool)     { l.change(func() { l.held, l.steps = on, 0 }) }
func (l *lane) step(n int)       { l.change(func() { l.steps = min(n, len(l.tasks)) }) }
func (l *lane) drop()            { l.change(func() { l.tasks = nil }) }

func (l *lane) change(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if do(); !l.running {
		l.running = true
		go l.run()
	}
}

func (l *lane) run() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.tasks) > 0 && (!l.held || l.steps > 0) {
		task := l.tasks[0]
		l.tasks, l.steps = l.tasks[1:], l.steps-1
		l.mu.Unlock()
		task()
		l.mu.Lock()
	}
	l.running = false
}

// stagedMeta is the metadata as one node of a cluster has them.
type stagedMeta struct {
	*meta.Memory
	changes *lane
	load    *storeLoad
}

func (m stagedMeta) Load(ctx context.Context, watch func(meta.Event)) ([]meta.KV, int64, error) {
	return m.Memory.Load(ctx, func(e meta.Event) { m.changes.push(func() { watch(e) }) })
}

func (m stagedMeta) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if err := m.load.take(ctx, t); err != nil {
		return 0, err
	}
	m.changes.hold(false) // a node that writes reaches the store
	revision, err := m.Memory.Commit(ctx, t, nil)
	seen := make(chan struct{})
	m.changes.push(func() { close(seen) })
	if <-seen; err == nil && durable != nil {
		durable(nil)
	}
	return revision, err
}

// stagedNode is the network and the logs as one broker has them.
type stagedNode struct {
	*stage
	id uint64
}

func (n stagedNode) cluster() *Cluster {
	all := Placement{Members: []uint64{1, 2, 3}, First: []uint64{1, 2, 3}, Size: 3}
	return &Cluster{
		Nodes: cluster.Cluster{
			Nodes:  func() []cluster.Node { return []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}} },
			Wanted: func() map[uint64]cluster.GroupWish { return nil },
		},
		CaughtUp: n.watches[n.id-1].push, Peers: n, Aside: n, FirstSession: 100, Groups: map[uint64]Placement{1: all, 2: all}, Size: func(int64) int { return 3 },
		Leader: func(id uint64) uint64 { return n.logs[(id-1)%2].leads() },
		Fence:  func(done func()) { n.fences.push(func() { n.watches[n.id-1].push(done) }) },
		Left:   func(uint64) bool { return false }, Era: func(uint64) uint64 { return 0 }, Stuck: func() error { return nil },
		Advance: func(uint64, uint64, bool, []uint64) (bool, error) { return false, nil }, Look: func() {}, Spare: func() {},
	}
}

func (n stagedNode) Send(to uint64, parts ...[]byte) error {
	data := slices.Concat(parts...)
	n.lines[n.id-1][to-1].push(func() { n.brokers[to-1].Receive(n.id, data) })
	return nil
}

func (n stagedNode) Open(id uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	l := &n.logs[id-1]
	c := &stagedCopy{stagedLog: l, machine: m}
	if l.copies = append(l.copies, c); len(members) == 1 {
		l.elect(1)
	}
	return c, nil
}

// stagedLog is the log of a group.
type stagedLog struct {
	proposed lane
	copies   []*stagedCopy

	mu      sync.Mutex
	leader  uint64
	term    int
	entries [][]byte
}

func (l *stagedLog) leads() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader
}

// elect makes a node the leader, or none. What is not committed is lost.
func (l *stagedLog) elect(node uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term++; l.leader != 0 {
		l.copies[l.leader-1].tell(0)
	}
	if l.leader = node; node != 0 {
		l.copies[node-1].tell(l.term)
	}
}

func (l *stagedLog) commit(term int, b oplog.Batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != l.term {
		return
	}
	l.entries = append(l.entries, b.Data)
	entry := oplog.Entry{Index: uint64(len(l.entries)), Time: l.Now(), Data: b.Data, Batches: []oplog.Batch{b}}
	for _, c := range l.copies {
		c.tasks.push(func() { c.machine.Apply([]oplog.Entry{entry}) })
	}
}

func (l *stagedLog) Read(s oplog.Span) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[s.Index-1][s.Offset:][:s.Length], nil
}

func (*stagedLog) Now() int64            { return time.Now().UnixMilli() }
func (*stagedLog) Reader() oplog.Reader  { return nil }
func (*stagedLog) Account(uint64, int64) {}

// stagedCopy is one member of a stagedLog.
type stagedCopy struct {
	*stagedLog
	machine oplog.Machine
	tasks   lane
	leading int // the term that its machine leads; guarded by mu
	damaged atomic.Bool
	intact  string // records that contain it can be read in spite of the damage; set before that
}

func (c *stagedCopy) Damage() error {
	if c.damaged.Load() {
		return oplog.ErrDamaged
	}
	return nil
}

func (c *stagedCopy) Read(s oplog.Span) ([]byte, error) {
	data, _ := c.stagedLog.Read(s)
	if err := c.Damage(); err != nil && (c.intact == "" || !bytes.Contains(data, []byte(c.intact))) {
		return nil, err
	}
	return data, nil
}

func (c *stagedCopy) Near(s oplog.Span) ([]byte, bool) {
	data, err := c.Read(s)
	return data, err == nil
}

func (c *stagedCopy) tell(term int) {
	c.tasks.push(func() {
		c.mu.Lock()
		c.leading = term
		c.mu.Unlock()
		c.machine.Lead(term != 0)
	})
}

func (c *stagedCopy) Propose(b oplog.Batch) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	term := c.leading
	if term == 0 {
		return errors.New("this member does not lead")
	}
	c.proposed.push(func() { c.commit(term, b) })
	return nil
}

func (c *stagedCopy) Do(f func()) error {
	c.tasks.push(f)
	return nil
}

func (c *stagedCopy) Close() error {
	closed := make(chan struct{})
	c.tasks.push(func() { c.tasks.hold(true); close(closed) })
	<-closed
	return nil
}
