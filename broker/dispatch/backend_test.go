package dispatch

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/store/scratch"
)

var toOneQueue = &routing.Route{Groups: []routing.GroupQueues{{Group: 1, Queues: []queue.ID{7}}}}

func publishBody(t *testing.T, p *Publisher, body []byte) {
	t.Helper()
	if err := p.Publish(1, 0, toOneQueue, &message.Message{Body: body}); err != nil {
		t.Fatal(err)
	}
}

func TestALongBodyIsCopiedOnceForAGroupThatKeepsIt(t *testing.T) {
	w := newWorld()
	p := &Publisher{Door: NewDoor(me, w)}
	for i, size := range []int{longBody, 100 << 10, longBody + 1, 10, 1 << 20, 3_000_000, 1 << 20} {
		publishBody(t, p, []byte("short"))
		publishBody(t, p, make([]byte, size))
		built, laden := p.links[1].batch.Bytes(), p.Laden()
		if err := p.Flush(); err != nil {
			t.Fatal(err)
		}
		long, same := size >= longBody, &built[0] == &w.batches[1][i].Data[0]
		if same != long || laden != long || p.Laden() {
			t.Errorf("%d bytes: handed over without a copy %v, laden %v, after the flush %v", size, same, laden, p.Laden())
		}
	}
}

// Groups account for the length of what they keep, so its memory must not be much larger.
func TestKeptBatchesOfMixedBodiesAreWholeAndTight(t *testing.T) {
	w := newWorld()
	p, random := &Publisher{Door: NewDoor(me, w)}, rand.New(rand.NewPCG(2, 2))
	var want [][]byte
	for i := range 200 {
		var same queue.Batch
		for range 1 + random.IntN(3) {
			body := bytes.Repeat([]byte{byte(i + 1)}, random.IntN(1<<(10+random.IntN(11))))
			publishBody(t, p, body)
			same.Publish(1, 0, toOneQueue.Groups[0].Queues, &message.Message{Body: body})
		}
		if want = append(want, same.Bytes()); p.Flush() != nil {
			t.Fatal("not taken")
		}
	}
	for i, b := range w.batches[1] {
		if whole, spare := bytes.Equal(b.Data, want[i]), cap(b.Data)-len(b.Data); !whole || spare >= scratch.Page {
			t.Errorf("batch %d of %d bytes: whole %v, %d spare bytes", i, len(want[i]), whole, spare)
		}
	}
}

// TestABurstToManyQueuesEndsByItsWork: messages that are alike share their runs however wide the route is, and no burst keeps a group
// busy for long.
func TestABurstToManyQueuesEndsByItsWork(t *testing.T) {
	for _, c := range []struct{ groups, queues, sizes, want int }{
		{groups: 1, queues: 1000, sizes: 1, want: 1049},
		{groups: 1, queues: 16_000, sizes: 1, want: 66},
		{groups: 1, queues: 17_000, sizes: 1, want: 62},
		{groups: 4, queues: 25_000, sizes: 1, want: 11},
		{groups: 1, queues: 1000, sizes: 2, want: 18},
		{groups: 4, queues: 25_000, sizes: 2, want: 2},
	} {
		route := &routing.Route{}
		for g := range c.groups {
			route.Groups = append(route.Groups, routing.GroupQueues{Group: uint64(g + 1), Queues: make([]queue.ID, c.queues)})
		}
		p := &Publisher{Door: NewDoor(me, newWorld())}
		for burst := range 2 {
			messages := 0
			for ; !p.Laden() && messages <= c.want; messages++ {
				if err := p.Publish(1, 0, route, &message.Message{Body: make([]byte, messages%c.sizes)}); err != nil {
					t.Fatal(err)
				}
			}
			if err := p.Flush(); err != nil || messages != c.want {
				t.Errorf("%+v: burst %d has %d messages: %v", c, burst, messages, err)
			}
		}
	}
}
