package link

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// eventParts encodes an events message for one session.
func eventParts(id, epoch uint64, to queue.SessionKey, events []group.Event) [][]byte {
	b := bundle{group: id, epoch: epoch}
	b.add(group.Parcel{To: to, Events: events})
	return b.parts
}

func deliveryOf(record []byte) group.Event {
	return group.Event{Kind: queue.Deliver, Consumer: 1, Count: 1, Stride: uint32(len(record)) + runs.RecordGap, Group: 1, Data: record}
}

// sharedDelivery is a bundle with one record of 50 bytes for two sessions. It ends with the length and the number of the reference.
func sharedDelivery() []byte {
	b, e := bundle{group: 1, epoch: 1, shares: true}, deliveryOf(make([]byte, 50))
	for session := range uint64(2) {
		b.add(group.Parcel{To: queue.SessionKey{Node: 4, Session: 100 + session}, Events: []group.Event{e}})
	}
	return slices.Concat(b.parts...)
}

// TestABundleIsReadAsItWasWritten, with records that are equal, overlap, or begin with others.
func TestABundleIsReadAsItWasWritten(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	chance, entry := rand.New(source), make([]byte, 4*partLeast)
	_, _ = source.Read(entry)
	for round := range 500 {
		b, want := bundle{group: 1, epoch: 2, shares: true}, &eventsMessage{group: 1, epoch: 2}
		for session := range 1 + chance.Uint64N(8) {
			p := group.Parcel{To: queue.SessionKey{Node: 4, Session: session}}
			for range 1 + chance.IntN(20) {
				e := group.Event{Kind: queue.Confirm, Group: 1}
				if length := chance.IntN(5) * partLeast / 2; length > 0 {
					e = deliveryOf(entry[chance.IntN(4)*100:][:length])
				}
				e.To, e.Number, e.Redelivered = p.To, chance.Uint64N(1<<60), chance.IntN(2) == 0
				p.Events = append(p.Events, e)
			}
			b.add(p)
			want.parcels = append(want.parcels, p)
		}
		r := reader{&peers.Reader{Data: slices.Concat(b.parts...)[1:]}}
		if got := r.events(); r.Bad || !reflect.DeepEqual(got, want) {
			t.Fatalf("bundle %d is read differently; refused: %v", round, r.Bad)
		}
	}
}

func TestAReferenceToRecordsThatAreNotThereIsRefused(t *testing.T) {
	for reference, bad := range map[[2]byte]bool{{50, 0}: false, {50, 1}: true, {51, 0}: true, {49, 0}: true} {
		data := sharedDelivery()
		copy(data[len(data)-2:], reference[:])
		r := reader{&peers.Reader{Data: data[1:]}}
		if r.events(); r.Bad != bad {
			t.Errorf("%d bytes of event %d: refused is %v", reference[0], reference[1], r.Bad)
		}
	}
}

// consumersOn declares queues with a consumer each, in sessions of their own on one node.
func (w *world) consumersOn(node, count uint64) (ids []queue.ID, all []*session) {
	for i := range count {
		id, s := w.declare(fmt.Sprint("q", node, "-", i)), w.session(node, 100+i)
		s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: 1 << 30})
		s.answer(1)
		ids, all = append(ids, id), append(all, s)
	}
	return ids, all
}

// TestAFanoutTravelsOnceToEachNode, unless the node has not asked for bundles.
func TestAFanoutTravelsOnceToEachNode(t *testing.T) {
	const consumers = 6
	for _, size := range []int{partLeast / 2, 2 * partLeast, 2 * bundleBytes} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, func(env *Env) {
				if env.Node == 4 {
					env.Upgrade = &upgrade{}
				}
			})
			ids, all := w.consumersOn(3, consumers)
			oldIDs, old := w.consumersOn(4, consumers)
			synctest.Wait()
			w.network.line(1, 3).bytes.Store(0)
			w.network.line(1, 4).bytes.Store(0)
			var b queue.Batch
			body := strings.Repeat("ab", size/2)
			b.Publish(1, 1, slices.Concat(ids, oldIDs), &message.Message{Priority: message.NoPriority, Body: []byte(body)})
			w.session(1, 200).propose(&b)
			for _, s := range slices.Concat(all, old) {
				s.until("the message", func() bool { return slices.Equal(s.got, []string{body}) })
			}
			synctest.Wait()
			for node, want := range map[uint64]int{3: 1, 4: consumers} {
				if got := int(w.network.line(1, node).bytes.Load()) / size; got != want {
					t.Errorf("a body of %d bytes went to node %d %d times, want %d", size, node, got, want)
				}
			}
		})
	}
}

// TestANodeWithoutBundlesGetsAMessageForEachSession: older versions would skip all sessions but the first.
func TestANodeWithoutBundlesGetsAMessageForEachSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(env *Env) { env.Upgrade = &upgrade{} })
		synctest.Wait()
		w.links[4].Brokers.Handle(kindEvents, func(from uint64, data []byte) error {
			if m := (reader{&peers.Reader{Data: bytes.Clone(data)}}).events(); len(m.parcels) != 1 {
				t.Errorf("a message for %d sessions", len(m.parcels))
			}
			return w.links[4].events(from, data)
		})
		ids, all := w.consumersOn(4, 3)
		var b queue.Batch
		b.Publish(1, 1, ids, &message.Message{Priority: message.NoPriority})
		w.session(1, 200).propose(&b)
		for _, s := range all {
			s.until("the message", func() bool { return len(s.got) == 1 })
		}
	})
}

// TestEverySessionOfABundleRenewsItsWindow, by the records that it shares too.
func TestEverySessionOfABundleRenewsItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		ids, all := w.consumersOn(4, 2)
		publisher := w.session(1, 200)
		for n := range 2 {
			var b queue.Batch
			b.Publish(1, uint64(n+1), ids, &message.Message{Priority: message.NoPriority, Body: make([]byte, 1<<20)})
			publisher.propose(&b)
			for _, s := range all {
				s.until("the message", func() bool { return len(s.got) > n })
			}
		}
	})
}
