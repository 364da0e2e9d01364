package link

import (
	"bytes"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// jammedLane keeps what is sent on it.
type jammedLane struct {
	refusals int        // of the next messages
	sessions [][]uint64 // of each message
	bytes    int
}

func (l *jammedLane) Send(_ uint64, parts ...[]byte) error {
	if l.refusals > 0 {
		l.refusals--
		return errCut
	}
	data := slices.Concat(parts...)
	var sessions []uint64
	for _, p := range (reader{&peers.Reader{Data: data[1:]}}).events().parcels {
		sessions = append(sessions, p.To.Session)
	}
	l.sessions, l.bytes = append(l.sessions, sessions), l.bytes+len(data)
	return nil
}

func (*jammedLane) After(uint64, func()) {}

// hostOn returns a leader's host to which node 4 is attached.
func hostOn(lane *jammedLane) *host {
	h := newHost(&Links{Env: Env{Node: 1, Brokers: &peers.Brokers{Env: peers.Env{Lane: lane}}}}, 1)
	h.do = func(*attach.Action) bool { return true }
	h.server.Leads(true)
	attachNode4(h, 1, true)
	return h
}

func attachNode4(h *host, epoch uint64, bundles bool) {
	h.links.met = map[uint64]uint64{}
	h.asked(4, &attachMessage{group: 1, epoch: epoch, first: 1, bundles: bundles})
	h.server.Attach(4, epoch, nil, nil)
}

// parcelsOf returns a delivery for each of the sessions 0, 1, ... of node 4.
func parcelsOf(records ...[]byte) (parcels []group.Parcel) {
	for i, record := range records {
		parcels = append(parcels, group.Parcel{To: queue.SessionKey{Node: 4, Session: uint64(i)}, Events: []group.Event{deliveryOf(record)}})
	}
	return parcels
}

func TestWhichSessionsShareABundle(t *testing.T) {
	short, long := make([]byte, 50), make([]byte, bundleBytes)
	for name, c := range map[string]struct {
		records  [][]byte
		refusals int
		want     [][]uint64
	}{
		"short records":             {[][]byte{short, bytes.Clone(short)}, 0, [][]uint64{{0, 1}}},
		"a full bundle":             {[][]byte{long, long, short, short}, 0, [][]uint64{{0, 1}, {2, 3}}},
		"nothing follows a failure": {[][]byte{long, short}, 1, nil},
	} {
		lane := &jammedLane{refusals: c.refusals}
		hostOn(lane).pass(parcelsOf(c.records...))
		if !reflect.DeepEqual(lane.sessions, c.want) {
			t.Errorf("%s: messages for %v, want %v", name, lane.sessions, c.want)
		}
	}
}

func TestTheNewestAttachmentDecidesOnBundles(t *testing.T) {
	lane, record := &jammedLane{}, make([]byte, 50)
	h := hostOn(lane)
	for i, bundles := range []bool{false, true} {
		attachNode4(h, uint64(2+i), bundles)
		h.pass(parcelsOf(record, record))
	}
	if want := [][]uint64{{0}, {1}, {0, 1}}; !reflect.DeepEqual(lane.sessions, want) {
		t.Errorf("messages for %v, want %v", lane.sessions, want)
	}
}

// TestANodeWithoutBundlesGetsNoReferences, though two consumers of one session get the same records.
func TestANodeWithoutBundlesGetsNoReferences(t *testing.T) {
	e := deliveryOf(bytes.Repeat([]byte("r"), 50))
	data := slices.Concat(eventParts(1, 1, queue.SessionKey{Node: 4}, []group.Event{e, e})...)
	if n := bytes.Count(data, e.Data); n != 2 {
		t.Errorf("the records are sent %d times", n)
	}
}

// TestAWideFanoutDoesNotFloodTheWayToItsNode: the references to a short record are much longer than the record.
func TestAWideFanoutDoesNotFloodTheWayToItsNode(t *testing.T) {
	lane := &jammedLane{}
	h, parcels := hostOn(lane), parcelsOf(make([]byte, 50))
	e := &parcels[0].Events[0]
	e.Queue, e.Index, e.Number, e.Ready = 1<<60, 1<<60, 1<<60, 1<<60 // long events make a short test
	parcels[0].Events = slices.Repeat(parcels[0].Events, 1000)
	for room := true; room; room, _ = h.room(parcels[0].To) {
		if lane.bytes > outflowMax {
			t.Fatalf("%d bytes wait for the way, and it takes more", lane.bytes)
		}
		h.pass(parcels)
	}
}

// unread is an inbox that keeps its events.
type unread struct {
	*session
	events []group.Event
}

func (u *unread) Post(events []group.Event) { u.events = append(u.events, events...) }

// TestAShortDeliveryDoesNotPinALongOneOfAnotherSession: a client that does not read is charged only for its own bytes.
func TestAShortDeliveryDoesNotPinALongOneOfAnotherSession(t *testing.T) {
	const long = 5 << 20
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		synctest.Wait()
		var received weak.Pointer[byte]
		w.links[4].Brokers.Handle(kindEvents, func(from uint64, data []byte) error {
			if data = bytes.Clone(data); len(data) > long {
				received = weak.Make(&data[0])
			}
			return w.links[4].events(from, data)
		})
		ids, all := w.consumersOn(4, 2)
		synctest.Wait()
		slow := &unread{session: all[0]}
		w.inboxes[4].Add(100, slow)
		var b queue.Batch
		for i, body := range [][]byte{[]byte("short"), make([]byte, long)} {
			b.Publish(1, uint64(i+1), ids[i:i+1], &message.Message{Head: message.Head{Priority: message.NoPriority}, Body: body})
		}
		w.session(1, 200).propose(&b)
		all[1].until("the long message", func() bool { return len(all[1].got) == 1 })
		synctest.Wait()
		runtime.GC()
		if received.Value() != nil {
			t.Error("the long message is still in memory")
		}
		if len(slow.events) != 1 || !bytes.Contains(slow.events[0].Data, []byte("short")) {
			t.Errorf("the short message is not among %d events", len(slow.events))
		}
	})
}

// TestABundleEndsWithItsAttachment: the connection is lost, and may be open again, before the bundle is complete.
func TestABundleEndsWithItsAttachment(t *testing.T) {
	lane := &jammedLane{}
	h := hostOn(lane)
	var b bundle
	h.add(4, &b, parcelsOf(make([]byte, 50))[0])
	h.lost(4)
	if h.flush(4, &b); len(lane.sessions) > 0 {
		t.Errorf("messages for %v", lane.sessions)
	}
}
