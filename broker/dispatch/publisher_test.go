package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// house is a vhost and a user who publishes in it.
type house struct {
	t      testing.TB
	editor *topology.Editor
	store  *meta.Memory
	groups *world
	*Publisher
}

func newHouse(t testing.TB) *house {
	t.Helper()
	h := &house{t: t, store: meta.NewMemory(nil, 0), groups: newWorld()}
	var err error
	h.editor, err = topology.Open(ctx, h.store, topology.Options{
		Node: 1, Place: func(_ *topology.Catalog, q *topology.Queue) uint64 { return 1 + uint64(len(q.Name)%2) },
	})
	h.must(err)
	hash, err := auth.Hash(auth.SHA256, "p")
	h.must(err)
	h.must(h.editor.Bootstrap(ctx, topology.Defaults{
		VHost: "/", User: "u", Record: topology.UserRecord{PasswordHash: hash, Algorithm: auth.SHA256}, Configure: ".*", Write: ".*", Read: ".*",
	}))
	authority := auth.Authority{Catalog: h.editor.Catalog}
	principal, err := authority.Password("u", "p", nil)
	h.must(err)
	h.Publisher = NewPublisher(NewDoor(me, h.groups), principal, "/", h.editor.Catalog)
	return h
}

var ctx = context.Background()

func (h *house) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *house) queue(name string) {
	h.t.Helper()
	_, err := h.editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: name}, auth.System, nil)
	h.must(err)
}

func (h *house) bind(exchange, name, key string, arguments protocol.RawTable) {
	h.t.Helper()
	h.must(h.editor.Bind(ctx, topology.BindingRequest{VHost: "/", Source: exchange, Destination: name, Key: key, Arguments: arguments}, auth.System, nil))
}

// find gives the queues that a message goes to, or the refusal.
func (h *house) find(exchange, key string, properties protocol.PropertyList, more ...string) string {
	h.t.Helper()
	if _, refusal := h.Exchange([]byte(exchange)); refusal != nil {
		return refusal.ReplyText()
	}
	r, refusal := h.Route([]byte(key), more, properties.Append(nil), 0)
	if refusal != nil {
		return refusal.ReplyText()
	}
	text := ""
	for _, g := range r.Groups {
		for _, id := range g.Queues {
			text += " " + h.editor.Catalog().QueueByID(uint64(id)).Name
		}
	}
	return text
}

func (h *house) want(what, got, want string) {
	h.t.Helper()
	if got != want {
		h.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// TestRoutesAreAsTheCatalogSays, each time anew.
func TestRoutesAreAsTheCatalogSays(t *testing.T) {
	h := newHouse(t)
	none := protocol.PropertyList{}
	h.queue("a")
	h.queue("bb")
	for range 3 {
		h.want("the default exchange", h.find("", "a", none), " a")
		h.want("another key", h.find("", "bb", none), " bb")
		h.want("nobody's key", h.find("", "ccc", none), "")
		h.want("further keys", h.find("", "ccc", none, "a", "bb", "a"), " a bb")
		h.want("the first key alone", h.find("", "ccc", none), "")
	}
	h.want("before the binding", h.find("amq.direct", "k", none), "")
	h.bind("amq.direct", "a", "k", nil)
	h.want("with the binding", h.find("amq.direct", "k", none), " a")
	h.must(h.editor.DeleteQueue(ctx, "/", "a", 0, nil))
	h.want("without its queue", h.find("amq.direct", "k", none), "")
	h.want("no exchange", h.find("none", "k", none), "NOT_FOUND - no exchange 'none' in vhost '/'")
	h.must(h.editor.DeclareExchange(ctx, topology.ExchangeDeclaration{VHost: "/", Name: "none", Type: "fanout", Internal: true}, auth.System, nil))
	h.want("an internal exchange", h.find("none", "k", none), "ACCESS_REFUSED - cannot publish to internal exchange 'none' in vhost '/'")
	_, err := h.editor.DeleteVHost(ctx, "/")
	h.must(err)
	h.want("no vhost", h.find("", "bb", none), "ACCESS_REFUSED - write access to exchange 'amq.default' in vhost '/' refused for user 'u'")
}

// TestAFanoutHasOneRouteForAllKeys, unless it leads to an exchange that looks at them.
func TestAFanoutHasOneRouteForAllKeys(t *testing.T) {
	h := newHouse(t)
	none := protocol.PropertyList{}
	h.queue("a")
	h.queue("b")
	h.bind("amq.fanout", "a", "", nil)
	h.bind("amq.direct", "b", "k", nil)
	for _, key := range []string{"j", "k", "l"} {
		h.want("the fanout alone", h.find("amq.fanout", key, none), " a")
	}
	if h.routes != 1 {
		t.Errorf("%d routes were searched", h.routes)
	}
	alternate := protocol.Table{{Key: "alternate-exchange", Value: "amq.direct"}}.Raw()
	h.must(h.editor.DeclareExchange(ctx, topology.ExchangeDeclaration{VHost: "/", Name: "unbound", Type: "fanout", Arguments: alternate}, auth.System, nil))
	h.must(h.editor.Bind(ctx, topology.BindingRequest{VHost: "/", Source: "amq.fanout", Destination: "amq.direct", ToExchange: true}, auth.System, nil))
	for key, behind := range map[string]string{"j": "", "k": " b", "l": ""} {
		h.want("a bound exchange", h.find("amq.fanout", key, none), " a"+behind)
		h.want("an alternate exchange", h.find("unbound", key, none), behind)
	}
}

// TestHeadersAreLookedAtEachTime: a route that they decide is not kept.
func TestHeadersAreLookedAtEachTime(t *testing.T) {
	h := newHouse(t)
	h.queue("one")
	h.queue("two")
	table := func(n int32) protocol.RawTable { return protocol.Table{{Key: "n", Value: n}}.Raw() }
	h.bind("amq.headers", "one", "", table(1))
	h.bind("amq.headers", "two", "", table(2))
	for range 3 {
		for n, want := range []string{"", " one", " two", ""} {
			h.want(fmt.Sprint(n), h.find("amq.headers", "k", protocol.PropertyList{Present: protocol.FlagHeaders, Headers: table(int32(n))}), want)
		}
	}
}

// TestPermissionsCountFromTheNextPublish on.
func TestPermissionsCountFromTheNextPublish(t *testing.T) {
	h := newHouse(t)
	none := protocol.PropertyList{}
	h.queue("a")
	h.bind("amq.topic", "a", "#", nil)
	h.want("permitted", h.find("amq.topic", "k", none), " a")
	_, err := h.store.Commit(ctx, meta.Txn{Ops: []meta.Op{{Key: "topic-permission/%2F/u/amq.topic", Value: []byte(`{"write":"^k$","read":""}`)}}}, nil)
	h.must(err)
	refused := func(key string) string {
		return "ACCESS_REFUSED - write access to topic '" + key + "' in exchange 'amq.topic' in vhost '/' refused for user 'u'"
	}
	for range 2 {
		h.want("a permitted key", h.find("amq.topic", "k", none), " a")
		h.want("another key", h.find("amq.topic", "l", none), refused("l"))
		h.want("a further key", h.find("amq.topic", "k", none, "k", "m"), refused("m"))
		h.want("an exchange of another type", h.find("amq.direct", "l", none), "")
	}
	_, err = h.editor.PutPermission(ctx, "/", "u", "", "^amq.default$", "")
	h.must(err)
	h.want("not permitted any more", h.find("amq.topic", "k", none), "ACCESS_REFUSED - write access to exchange 'amq.topic' in vhost '/' refused for user 'u'")
	h.want("permitted still", h.find("", "a", none), " a")
}

func TestRememberedRoutesAreBounded(t *testing.T) {
	h := newHouse(t)
	for i := range 3 * routesKept {
		h.find("amq.topic", fmt.Sprint(i), protocol.PropertyList{})
		h.find("amq.direct", fmt.Sprint(i), protocol.PropertyList{})
	}
	kept := 0
	for _, k := range h.known {
		kept += len(k.routes)
	}
	if kept > routesKept {
		t.Errorf("%d routes are kept", kept)
	}
}

func TestManyRoutesStayOnlyWhileTheyAreUsed(t *testing.T) {
	for _, c := range []struct {
		keys, rounds int
		stay         bool
	}{{routesLasting - 1, 0, true}, {100, 0, false}, {100, 2, false}, {100, 2 * routeUses, true}} {
		h, now := newHouse(t), time.Unix(1, 0)
		publish := func(rounds int) {
			for i := range rounds * c.keys {
				h.find("amq.topic", fmt.Sprint(i%c.keys), protocol.PropertyList{})
			}
		}
		publish(1)
		h.Age(now)
		publish(c.rounds)
		if h.Age(now.Add(routesTime / 2)); !h.Caches() {
			t.Errorf("%+v: dropped early", c)
		}
		if h.Age(now.Add(routesTime)); h.Caches() != c.stay {
			t.Errorf("%+v: kept: %v", c, h.Caches())
		}
		if h.Age(now.Add(2 * routesTime)); h.Large() {
			t.Errorf("%+v: kept without use", c)
		}
	}
}

// TestLongRoutesAreRememberedSparingly: each key has a list of its own.
func TestLongRoutesAreRememberedSparingly(t *testing.T) {
	h := newHouse(t)
	for i := range 1000 {
		h.queue(fmt.Sprint("q", i))
		h.bind("amq.topic", fmt.Sprint("q", i), "#", nil)
	}
	for i := range 450 {
		h.find("amq.topic", fmt.Sprint(i), protocol.PropertyList{})
		if kept := len(h.known["amq.topic"].routes); kept*1000*8 > 3<<20 {
			t.Fatalf("%d routes of 1,000 queues are kept", kept)
		}
	}
}

// TestAGroupConfirmsOnceForAllItsQueues, also for more than 16 bits can count.
func TestAGroupConfirmsOnceForAllItsQueues(t *testing.T) {
	h := newHouse(t)
	m := &message.Message{Priority: message.NoPriority, Body: []byte("b")}
	var declarations queue.Batch
	ids := make([]queue.ID, 70_000)
	for i := range ids {
		ids[i] = queue.ID(i + 1)
		declarations.Add(&queue.Declare{Queue: ids[i], Config: queue.DefaultConfig()})
	}
	h.must(h.Publish(1, 1, &routing.Route{Groups: []routing.GroupQueues{{Group: 1, Queues: ids}}}, m))
	h.must(h.Flush())

	e, err := oplog.ParseEntry(1, oplog.AppendEntry(nil, 1, append([]oplog.Batch{{Data: declarations.Bytes()}}, h.groups.batches[1]...)), nil)
	h.must(err)
	set := queue.NewSet(func(uint64, int64) {})
	effects, err := set.Apply(&e, nil)
	h.must(err)
	if confirms := slices.DeleteFunc(effects, func(e queue.Effect) bool { return e.Kind != queue.Confirm }); len(confirms) != 1 {
		t.Errorf("the confirms are %+v", confirms)
	}
	for _, id := range ids {
		if n, _ := set.Counts(id); n.Ready != 1 {
			t.Fatalf("queue %d has %d messages", id, n.Ready)
		}
	}
}

func TestAGroupThatIsAwayTakesNoMessage(t *testing.T) {
	h := newHouse(t)
	h.groups.away[9] = true
	if err := h.Publish(1, 1, &routing.Route{Groups: []routing.GroupQueues{{Group: 9, Queues: []queue.ID{1}}}}, &message.Message{}); !errors.Is(err, errAway) {
		t.Errorf("it says %v", err)
	}
}

// TestNothingThatAClientWaitsForIsAheadOfTheDisk: neither a batch with a message to confirm, nor the last before a commit.
func TestNothingThatAClientWaitsForIsAheadOfTheDisk(t *testing.T) {
	h := newHouse(t)
	h.Early = true
	q, err := h.editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, auth.System, nil)
	h.must(err)
	route := &routing.Route{Groups: []routing.GroupQueues{{Group: 1, Queues: []queue.ID{queue.ID(q.ID)}}}}
	for _, numbers := range [][]uint64{{1}, {0, 2, 0}, {0}} {
		for _, number := range numbers {
			h.must(h.Publish(1, number, route, &message.Message{Priority: message.NoPriority}))
		}
		h.must(h.Flush())
	}
	h.Hasten()
	h.must(h.Flush())
	var early []bool
	for _, b := range h.groups.batches[1] {
		early = append(early, b.Early)
	}
	if !slices.Equal(early, []bool{false, false, true, false}) {
		t.Errorf("early: %v", early)
	}
}

// TestRejectedNumbersAreToldAgain if the batch that told them is refused. A queue would confirm and drop such a message as a duplicate.
func TestRejectedNumbersAreToldAgain(t *testing.T) {
	h := newHouse(t)
	route := &routing.Route{Groups: []routing.GroupQueues{{Group: 1, Queues: []queue.ID{1}}}}
	for i, sequence := range []uint64{5, 5, 6} {
		h.groups.refuses[1] = sequence == 5
		h.must(h.Publish(1, uint64(i+1), route, &message.Message{Flags: message.FlagProducer, Sequence: sequence}))
		h.must(h.Flush())
	}
	told := false
	h.must(queue.Commands(h.groups.batches[1][0].Data, func(c queue.Command) {
		if unsent, is := c.(*queue.Unsent); is {
			told = unsent.Numbers.Has(5)
		}
	}))
	if !told {
		t.Error("the group gets number 6, and does not learn that 5 never came")
	}
}

func BenchmarkPublish(b *testing.B) {
	h := newHouse(b)
	h.queue("a")
	m := &message.Message{Priority: message.NoPriority, RoutingKey: []byte("a"), Body: make([]byte, 16)}
	key, properties := []byte("a"), protocol.Properties{}
	b.ReportAllocs()
	for i := range b.N {
		_, refusal := h.Exchange(nil)
		r, more := h.Route(key, nil, properties, 0)
		if refusal != nil || more != nil {
			b.Fatal(refusal, more)
		}
		if err := h.Publish(1, uint64(i), r, m); err != nil {
			b.Fatal(err)
		}
		if i%1000 == 999 {
			for _, l := range h.links {
				l.batch.Reset()
			}
		}
	}
}
