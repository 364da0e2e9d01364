package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

const graphs = 400

// TestNoGraphOfExchangesLosesAMessage that is an at-least-once dead letter, is moved by a job, or is mandatory. In the end a queue has it,
// if only its source, or its publisher has been told. A job's random choices have no seed: repeat a failing graph with -count.
func TestNoGraphOfExchangesLosesAMessage(t *testing.T) {
	for seed := range uint64(graphs) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGraph(t, seed)
				g.start()
				owed := g.send()
				time.Sleep(100 * time.Millisecond)
				g.makeRoom()
				time.Sleep(1100 * time.Millisecond) // refused letters are sent again
				arrived, stayed := g.bodies("a", "full"), g.bodies("expiring", "moving")
				lost := slices.DeleteFunc(owed, func(body string) bool { return arrived[body] || stayed[body] })
				if len(lost) > 0 {
					t.Errorf("lost %q in\n%s", lost, &g.text)
				}
				if late := slices.DeleteFunc(g.due, func(body string) bool { return arrived[body] }); len(late) > 0 {
					t.Errorf("held back %q in\n%s", late, &g.text)
				}
			})
		})
	}
}

// graph is random exchanges and bindings, entered at x0, and the group that has all of their queues.
type graph struct {
	*group.Group
	t       *testing.T
	random  *rand.Rand
	editor  *topology.Editor
	refuses bool     // the queue "full" is full
	due     []string // bodies that must arrive
	text    strings.Builder
}

const anybody = topology.Unlimited("anybody")

func newGraph(t *testing.T, seed uint64) *graph {
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 }})
	g := &graph{t: t, random: rand.New(rand.NewPCG(seed, 1)), editor: editor, refuses: seed%4 == 0}
	g.must(err)
	_, err = editor.PutVHost(t.Context(), "/", nil)
	g.must(err)
	rejects := protocol.Field{Key: "x-overflow", Value: "reject-publish"}
	g.queue("a")
	g.queue("moving")
	g.queue("full", rejects, protocol.Field{Key: "x-max-length-bytes", Value: int32(fullBytes)})
	g.queue("expiring", rejects, protocol.Field{Key: "x-queue-type", Value: "quorum"},
		protocol.Field{Key: "x-dead-letter-strategy", Value: "at-least-once"}, protocol.Field{Key: "x-dead-letter-exchange", Value: "x0"})
	names := []string{"x0", "x1", "x2", "x3", "x4"}[:2+g.random.IntN(4)]
	var keys [][]string
	for _, name := range names {
		keys = append(keys, g.exchange(name, g.pick("", "", g.pick(names...))))
	}
	for i, name := range names {
		for range max(g.random.IntN(4), 2-2*i) {
			b := topology.BindingRequest{VHost: "/", Source: name, Destination: g.pick("a", "full", "expiring", "moving"), Key: g.pick(keys[i]...)}
			if b.ToExchange = g.random.IntN(5) < 3; b.ToExchange {
				b.Destination = g.pick(names...)
			}
			if b.Key == "" && b.Destination == "expiring" { // x-local-random takes no quorum queue
				continue
			}
			b.Arguments = protocol.Table{{Key: "key", Value: b.Key}}.Raw()
			if editor.Catalog().VHost("/").Exchange(name).Type == "x-jms-topic" {
				b.Arguments = protocol.Table{{Key: "rjms_erlang_selector", Value: `{'=',{'ident',<<"key">>},<<"` + b.Key + `">>}.`}}.Raw()
			}
			g.must(editor.Bind(t.Context(), b, anybody, nil))
			fmt.Fprintf(&g.text, "%s -%s-> %s\n", name, b.Key, b.Destination)
		}
	}
	return g
}

func (g *graph) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *graph) pick(from ...string) string { return from[g.random.IntN(len(from))] }

func (g *graph) queue(name string, arguments ...protocol.Field) {
	d := topology.QueueDeclaration{VHost: "/", Name: name, Durable: true, Arguments: protocol.Table(arguments).Raw()}
	_, err := g.editor.DeclareQueue(g.t.Context(), d, anybody, nil)
	g.must(err)
}

// exchange declares an exchange of any type, and returns the keys for its bindings.
func (g *graph) exchange(name, alternate string) (keys []string) {
	kinds := matching.Kinds()
	other := kinds[g.random.IntN(len(kinds))].Name
	kind := g.pick("x-delayed-message", "x-message-deduplication", "x-random", other, other, other)
	inner := g.pick("direct", "fanout", "headers", "x-random", "x-local-random", "x-consistent-hash")
	arguments := protocol.Table{{Key: "x-cache-size", Value: int32(1000)}, {Key: "x-delayed-type", Value: inner}}
	if alternate != "" {
		arguments = append(arguments, protocol.Field{Key: "alternate-exchange", Value: alternate})
	}
	g.must(g.editor.DeclareExchange(g.t.Context(), topology.ExchangeDeclaration{VHost: "/", Name: name, Type: kind, Arguments: arguments.Raw()}, anybody, nil))
	if kind == "x-delayed-message" {
		kind += " " + inner
	}
	fmt.Fprintf(&g.text, "%s: %s, alternate %q\n", name, kind, alternate)
	if strings.HasSuffix(kind, "x-local-random") {
		return []string{""}
	}
	return []string{"1", "2"}
}

// start opens the group, with a forwarder and workers.
func (g *graph) start() {
	clock, catalog, inboxes := func() int64 { return time.Now().UnixMilli() }, g.editor.Catalog, group.NewInboxes(1)
	workers := jobs.New(&jobs.Env{Catalog: catalog, Clock: clock, Rates: &limits.Rates{}})
	var f *forward.Forwarder
	hooks := group.Hooks{Catalog: catalog, FirstSession: 1, Work: workers.Wake, DeadLetters: func(_ *group.Group, id queue.ID) { f.Wake(id) }}
	var err error
	g.Group, err = group.Open(1, oplog.DirectHost{Clock: clock}, []uint64{1}, inboxes, hooks, zerolog.Nop())
	g.must(err)
	f = forward.New(&forward.Env{Catalog: catalog, Groups: g, Inboxes: inboxes, Clock: clock}, g.Group, func(run func()) { go run() })
	g.t.Cleanup(func() {
		workers.Close()
		f.Close()
		g.must(g.Close())
	})
	synctest.Wait()
}

// Handle implements dispatch.Groups.
func (g *graph) Handle(uint64) (dispatch.Handle, error) { return g, nil }

// Share implements dispatch.Handle.
func (g *graph) Share() int { return dispatch.Window }

func (g *graph) id(name string) queue.ID {
	return queue.ID(g.editor.Catalog().VHost("/").Queue(name).ID)
}

const fullBytes = 16 << 10

// send has messages enter x0 in all three ways, and returns the bodies of those that must not be lost.
func (g *graph) send() (owed []string) {
	var first, then queue.Batch
	if g.refuses {
		first.Publish(1, 0, []queue.ID{g.id("full")}, &message.Message{Body: make([]byte, fullBytes)})
	}
	v := g.editor.Catalog().VHost("/")
	for i := range 8 {
		letter, moved, mandatory := g.message("letter", i), g.message("moved", i), g.message("mandatory", i)
		letter.Flags, letter.Expiration = letter.Flags|message.FlagExpiration, 1
		first.Publish(1, 0, []queue.ID{g.id("expiring")}, letter)
		first.Publish(1, 0, []queue.ID{g.id("moving")}, moved)
		owed = append(owed, string(letter.Body), string(moved.Body))

		want := routing.NewMessage(string(mandatory.RoutingKey), mandatory.Props)
		want.More, want.Seed = forward.MoreKeys(mandatory), g.random.Uint64()
		route := routing.Find(v, v.Exchange("x0"), want)
		for _, to := range route.Groups { // one at most
			route.Hold(mandatory, false)
			then.Publish(1, 0, to.Queues, mandatory)
		}
		nacked := g.refuses && !route.Empty() && slices.Contains(route.Groups[0].Queues, g.id("full"))
		if !route.Unroutable && !nacked {
			owed = append(owed, string(mandatory.Body))
		}
	}
	first.Add(&queue.StartJob{Queue: g.id("moving"), Task: []byte(`{"checked":true,"to":{"exchange":"x0"}}`)})
	g.carry(&first)
	g.carry(&then)
	return owed
}

// message leaves out the losses that docs/reliability.md names: no deduplication key comes twice, and no delay ends at a full queue.
func (g *graph) message(way string, number int) *message.Message {
	key, body := g.pick("1", "2"), fmt.Sprint(way, " ", number)
	headers := protocol.Table{{Key: "key", Value: key}}
	if number&1 != 0 {
		headers = append(headers, protocol.Field{Key: "x-deduplication-header", Value: body})
	}
	if number&6 != 0 && !g.refuses {
		headers = append(headers, protocol.Field{Key: "x-delay", Value: int32(5)})
	}
	if number%3 == 0 {
		headers = append(headers, protocol.Field{Key: "CC", Value: protocol.Array{"2"}})
	}
	m := &message.Message{RoutingKey: []byte(key), Props: protocol.AppendWithHeaders(nil, protocol.Properties{0, 0}, headers.Raw()), Body: []byte(body)}
	for name, value := range headers.Raw().Each {
		routing.Note(m, name, value)
	}
	if g.hasPlainWay(m) && (way != "mandatory" || !g.refuses) {
		g.due = append(g.due, body)
	}
	return m
}

// hasPlainWay reports whether bindings lead a message to a queue, in a graph without chance or a way back.
func (g *graph) hasPlainWay(m *message.Message) bool {
	v, want := g.editor.Catalog().VHost("/"), routing.NewMessage(string(m.RoutingKey), m.Props)
	want.More, want.Through, want.Due = forward.MoreKeys(m), true, true
	has := func(word string) bool { return strings.Contains(g.text.String(), word) }
	return !has("random") && !has("expiring") && !has("moving") && !routing.Find(v, v.Exchange("x0"), want).Unroutable
}

func (g *graph) carry(b *queue.Batch) {
	if b.Len() > 0 {
		g.must(g.Propose(oplog.Batch{Data: b.Bytes()}))
	}
	synctest.Wait()
}

func (g *graph) makeRoom() {
	if g.refuses {
		var b queue.Batch
		b.Add(&queue.Purge{Queue: g.id("full")})
		g.carry(&b)
	}
}

// bodies returns what queues hold, their outboxes included.
func (g *graph) bodies(names ...string) map[string]bool {
	found := map[string]bool{}
	for _, name := range names {
		g.must(g.Do(func(s *queue.Set) {
			s.Messages(g.id(name), func(at oplog.Span, _ bool) {
				var m message.Message
				if data, err := g.Read(at); err == nil && message.Parse(data, &m) == nil {
					found[string(m.Body)] = true
				}
			})
		}))
	}
	synctest.Wait()
	return found
}
