package dispatch

import (
	"errors"
	"fmt"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/store/oplog"
)

// bill applies what groups were handed in, and tells how many messages each has counted for whom.
func (w *world) bill(t *testing.T) string {
	t.Helper()
	text := ""
	for group := uint64(1); group <= 3; group++ {
		set := queue.NewSet(func(uint64, int64) {})
		var begin queue.Batch
		begin.Add(&queue.Meter{On: true})
		begin.Add(&queue.Declare{Queue: queue.ID(group), Name: "q", Config: queue.DefaultConfig()})
		begin.Add(&queue.Declare{Queue: 9, Name: "other", Config: queue.DefaultConfig()})
		batches := append([]oplog.Batch{{Data: begin.Bytes()}}, w.batches[group]...)
		for i, b := range batches {
			data := oplog.AppendEntry(nil, 1, []oplog.Batch{b})
			e, err := oplog.ParseEntry(uint64(i+1), data, nil)
			if err == nil {
				_, err = set.Apply(&e, nil)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		hours, _ := set.Usage()
		for _, h := range hours {
			for _, one := range h.Accounts {
				text += fmt.Sprintf("%d: %d of %s in %s; ", group, one.Published, one.User, one.VHost)
			}
		}
	}
	return text
}

// TestTheFirstGroupCounts a message that goes to several, for the user whom each has been told once.
func TestTheFirstGroupCounts(t *testing.T) {
	w := newWorld()
	d, counts := NewDoor(me, w), false
	d.Pays(queue.Account{VHost: "v", User: "ann"}, func() bool { return counts })
	p := &Publisher{Door: d}
	to := func(groups ...uint64) *routing.Route {
		r := &routing.Route{}
		for _, id := range groups {
			r.Groups = append(r.Groups, routing.GroupQueues{Group: id, Queues: []queue.ID{queue.ID(id)}})
		}
		return r
	}
	m := &message.Message{Priority: message.NoPriority, RoutingKey: []byte("k")}
	publish := func(times int, r *routing.Route) {
		t.Helper()
		for range times {
			if err := p.Publish(1, 0, r, m); err != nil {
				t.Fatal(err)
			}
		}
	}
	publish(1, to(1)) // nobody counts yet
	must(t, d.Flush())
	counts = true
	publish(2, to(1, 2, 3))
	publish(3, to(2))
	must(t, d.Flush())
	w.refuses[3] = true
	publish(5, to(3)) // is told again what it did not get
	must2(t, d.Flush())
	w.refuses[3] = false
	publish(7, to(3, 2))
	must(t, d.Flush())
	if got, want := w.bill(t), "1: 2 of ann in v; 2: 3 of ann in v; 3: 7 of ann in v; "; got != want {
		t.Errorf("counted are %q, should be %q", got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must2(t *testing.T, err error) {
	t.Helper()
	if err != nil && !errors.Is(err, ErrRefused) {
		t.Fatal(err)
	}
}
