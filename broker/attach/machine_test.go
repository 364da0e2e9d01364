package attach

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// pair is a Client with one session, and the machine of its leader. The test says when batches are applied, and which answers are lost.
type pair struct {
	t      *testing.T
	client *Client
	set    *queue.Set
	key    queue.SessionKey
	seq    uint64
	heard  []group.Event
}

// inEachFormat runs a test with a Client that is attached, and a machine that has queue 1.
func inEachFormat(t *testing.T, test func(p *pair)) { inEachFormatAs(t, 1, test) }

// inEachFormatAs is inEachFormat for a session with that node in its key.
func inEachFormatAs(t *testing.T, node uint64, test func(p *pair)) {
	for _, raise := range []queue.Raise{{Format: 2}, {Format: 3}} {
		p := &pair{t: t, set: queue.NewSet(func(uint64, int64) {}), key: queue.SessionKey{Node: node, Session: 100}}
		p.client = NewClient(Options{Group: 7, Node: 1, Patience: 10e9, Backlog: 1 << 20})
		p.own(&raise)
		p.declare(1)
		p.propose(queue.Encode(&queue.Credit{}))
		p.attach()
		p.hear(p.applyHandedIn())
		test(p)
	}
}

func (p *pair) apply(b oplog.Batch) (events []group.Event) {
	p.t.Helper()
	entry, err := oplog.ParseEntry(p.set.Entry()+1, oplog.AppendEntry(nil, 1, []oplog.Batch{b}), nil)
	if err != nil {
		p.t.Fatal(err)
	}
	effects, err := p.set.Apply(&entry, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, e := range effects {
		if e.To == p.key {
			events = append(events, group.Event{Effect: e})
		}
	}
	return events
}

// own applies a command of the leader.
func (p *pair) own(c queue.Command) []group.Event { return p.apply(oplog.Batch{Data: queue.Encode(c)}) }

func (p *pair) declare(id queue.ID) []group.Event {
	return p.own(&queue.Declare{Queue: id, Config: queue.DefaultConfig()})
}

func (p *pair) propose(data []byte) {
	p.t.Helper()
	p.seq++
	from := oplog.Origin{Node: p.key.Node, Session: p.key.Session, Seq: p.seq}
	if _, err := p.client.Propose(oplog.Batch{From: from, Data: data}, p.set.Format() >= 3); err != nil {
		p.t.Fatal(err)
	}
}

// messages is a batch with one message for each of some queues, numbered from first on.
func messages(first uint64, to ...queue.ID) []byte {
	var b queue.Batch
	for i, id := range to {
		b.Publish(1, first+uint64(i), []queue.ID{id}, &message.Message{Priority: message.NoPriority})
	}
	return b.Bytes()
}

// attach makes a new attachment.
func (p *pair) attach() {
	p.t.Helper()
	p.client.Lost(2)
	p.client.Search(Facts{Members: []uint64{2}})
	if !p.client.Attached(2, p.client.epoch, []uint64{0, p.set.Last(p.key)}) {
		p.t.Fatal("not attached")
	}
}

// applyHandedIn applies what the Client has handed in, in one round.
func (p *pair) applyHandedIn() (events []group.Event) {
	todo := p.client.Take(nil)
	for i := range todo {
		if todo[i].Kind == HandIn {
			events = append(events, p.apply(todo[i].Batch)...)
		}
	}
	return events
}

func (p *pair) hear(events []group.Event) {
	p.heard = append(p.heard, p.client.Receive(2, p.client.epoch, p.key, events)...)
}

// wantConfirmed checks that the messages up to a number are confirmed, and that nothing is pending.
func (p *pair) wantConfirmed(last uint64) {
	p.t.Helper()
	for n := uint64(1); n <= last; n++ {
		if !slices.ContainsFunc(p.heard, func(e group.Event) bool { return e.Kind == queue.Confirm && n-e.Number < uint64(e.Count) }) {
			p.t.Errorf("format %d: message %d is never confirmed", p.set.Format(), n)
		}
	}
	if p.client.Status().Waiting != 0 {
		p.t.Errorf("format %d: %v", p.set.Format(), p.client)
	}
}

// TestALostConfirmOfABatchThatWaitsForAQueue: one message is taken, and its confirm lost; the other waits for its queue. That is declared behind the
// next attachment, before the batch comes again or after it.
func TestALostConfirmOfABatchThatWaitsForAQueue(t *testing.T) {
	for name, then := range map[string]func(p *pair){
		"declared first": func(p *pair) { p.hear(p.declare(2)); p.hear(p.applyHandedIn()) },
		"repeated first": func(p *pair) { p.hear(p.applyHandedIn()); p.hear(p.declare(2)) },
		"the repeat is lost": func(p *pair) {
			p.hear(p.declare(2))
			p.applyHandedIn()
			p.attach()
			p.hear(p.applyHandedIn())
		},
	} {
		test := func(p *pair) {
			p.propose(messages(1, 1, 2))
			p.applyHandedIn()
			p.attach()
			then(p)
			p.wantConfirmed(2)
		}
		t.Run(name, func(t *testing.T) { inEachFormat(t, test) })
		t.Run(name+", of a forwarder", func(t *testing.T) { inEachFormatAs(t, queue.Forwarders, test) })
	}
}

// TestALostConfirmInFrontOfABatchThatIsAnswered: the repeat of a batch that still waits ends in no Applied. The next one is of another batch.
func TestALostConfirmInFrontOfABatchThatIsAnswered(t *testing.T) {
	inEachFormat(t, func(p *pair) {
		p.propose(messages(1, 1, 2))
		p.propose(messages(3, 3))
		p.applyHandedIn()
		p.attach()
		p.hear(p.declare(3))
		p.hear(p.applyHandedIn())
		p.hear(p.declare(2))
		p.wantConfirmed(3)
	})
}
