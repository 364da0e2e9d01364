package forward

import (
	"bytes"
	"math"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// TestAMoveIntoAVHostThatIsDeletedMeanwhileWaits, and is not sent in the clear.
func TestAMoveIntoAVHostThatIsDeletedMeanwhileWaits(t *testing.T) {
	editor, master, l := sealedLetter(t)
	editor.Place = func(*topology.Catalog, *topology.Queue) uint64 { return 1 }
	q, err := editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "v", Name: "q"}, topology.Unlimited("anybody"), nil)
	must(t, err)
	l.To = &queue.Target{Queues: []queue.ID{queue.ID(q.ID)}}
	routedBy := editor.Catalog()
	_, err = editor.DeleteVHost(t.Context(), "v")
	must(t, err)
	f, id := outboxOf(t, &narrow{})
	f.pairs = forwarderOf(editor, master, &bytes.Buffer{}).pairs
	if sent := f.move(routedBy, &queue.Origin{ID: id, VHost: "/"}, &message.Message{}, l); !sent.refused || !sent.keep {
		t.Errorf("%+v", sent)
	}
}

// TestLettersOnTheirWayStayOutOfTheNextVHost of their name. Their group empties the outbox only a moment later.
func TestLettersOnTheirWayStayOutOfTheNextVHost(t *testing.T) {
	to := &narrow{share: 1 << 20, limit: math.MaxInt}
	f, _ := outboxOf(t, to)
	later, err := topology.Open(t.Context(), meta.NewMemory(nil, f.env.Catalog().Revision), topology.Options{
		Node: 2, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 },
	})
	must(t, err)
	_, err = later.PutVHost(t.Context(), "/", nil)
	must(t, err)
	_, err = later.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "target"}, topology.Unlimited("anybody"), nil)
	must(t, err)
	f.env.Catalog = later.Catalog
	if f.goOn(); len(to.arrived) > 0 {
		t.Errorf("%d have arrived", len(to.arrived))
	}
}
