package forward

import (
	"math"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/store/oplog"
)

// faultyLog is one log in memory whose reads can fail, and its host.
type faultyLog struct {
	oplog.Log
	unreadable, damage error
}

func (l *faultyLog) Open(id uint64, members []uint64, m oplog.Machine) (_ oplog.Log, err error) {
	l.Log, err = oplog.DirectHost{Clock: func() int64 { return 1000 }}.Open(id, members, m)
	return l, err
}

func (l *faultyLog) Damage() error { return l.damage }

func (l *faultyLog) Read(s oplog.Span) ([]byte, error) {
	if l.unreadable != nil {
		return nil, l.unreadable
	}
	return l.Log.Read(s)
}

// TestAnUnreadableLetterIsGivenUp only if it is damaged and no other member has it.
func TestAnUnreadableLetterIsGivenUp(t *testing.T) {
	for log, givenUp := range map[*faultyLog]bool{
		{unreadable: syscall.EMFILE}:                             false,
		{unreadable: oplog.ErrDamaged, damage: oplog.ErrDamaged}: false,
		{unreadable: oplog.ErrDamaged, damage: oplog.ErrPartly}:  true,
	} {
		f, ids := outboxesOn(t, log, &narrow{}, 1)
		f.goOn()
		if done := f.queues[ids[0]].done; len(done) > 0 != givenUp {
			t.Errorf("read: %v; group: %v; given up: %v", log.unreadable, log.damage, done)
		}
	}
}

// TestLettersThatAGroupDoesNotTakeAreSentAgain, also after a round in which none could be read.
func TestLettersThatAGroupDoesNotTakeAreSentAgain(t *testing.T) {
	log, to := &faultyLog{}, &narrow{share: 1 << 20}
	f, ids := outboxesOn(t, log, to, 1)
	f.goOn()
	to.limit = math.MaxInt
	for _, log.unreadable = range []error{syscall.EMFILE, nil} {
		f.fetchStuck(ids[0])
		for f.goOn(); f.load.bytes > 0; f.goOn() {
			f.load.endPatience()
		}
	}
	if to.refused != letters || len(to.arrived) != letters || !slices.IsSorted(to.arrived) {
		t.Errorf("%d refused; %v", to.refused, to.arrived)
	}
}

// TestARefusedLetterStays, though another group confirms it later, and its neighbours arrive.
func TestARefusedLetterStays(t *testing.T) {
	f, id := outboxOf(t, &narrow{})
	o := f.queues[id]
	o.flight[1], o.flight[3] = letter{parts: []part{{group: 1}}}, letter{parts: []part{{group: 1}}}
	o.flight[2] = letter{parts: []part{{group: 1}, {group: 2}}, keep: true}
	f.answered(&group.Event{Group: 2, Kind: queue.Refuse, To: o.key, Number: 2, Count: 1})
	f.answered(&group.Event{Group: 1, Kind: queue.Confirm, To: o.key, Number: 1, Count: 3})
	if !o.stuck[2] || !slices.Equal(o.done, []span{{1, 1}, {3, 3}}) {
		t.Errorf("settled: %v; to be retried: %v", o.done, o.stuck)
	}
}

// TestAFailedReadIsRepeated, though no further message dies.
func TestAFailedReadIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, to := &faultyLog{unreadable: syscall.EMFILE}, &narrow{share: 1 << 20, limit: math.MaxInt}
		f, _ := outboxesOn(t, log, to, 1)
		f.goOn()
		log.unreadable = nil
		time.AfterFunc(time.Minute, f.Close)
		f.run()
		if len(to.arrived) == 0 {
			t.Error("the letters stay in their outbox")
		}
	})
}

// TestALetterIsRetriedWhereItWasRefused, and only there.
func TestALetterIsRetriedWhereItWasRefused(t *testing.T) {
	f, id := outboxOf(t, &narrow{})
	o := f.queues[id]
	route := &routing.Route{Groups: []routing.GroupQueues{{Group: 1, Queues: []queue.ID{10}}, {Group: 2, Queues: []queue.ID{20}}}}
	o.flight[1] = letter{parts: f.partsOf(route, o, 1), keep: true}
	f.answered(&group.Event{Group: 2, Kind: queue.Refuse, To: o.key, Number: 1, Count: 1})
	f.confirmed(id, 1, 1)
	if parts := f.partsOf(route, o, 1); len(parts) != 1 || parts[0].group != 2 {
		t.Errorf("it is sent to %+v", parts)
	}
}

// unreachable is groups to which there is no way.
type unreachable struct{}

func (unreachable) Handle(uint64) (dispatch.Handle, error) { return nil, oplog.ErrClosed }

// TestLettersWaitForAWayToTheirGroup, which may not be open yet.
func TestLettersWaitForAWayToTheirGroup(t *testing.T) {
	f, id := outboxOf(t, unreachable{})
	f.goOn()
	if o := f.queues[id]; len(o.done) > 0 || len(o.stuck) != letters {
		t.Errorf("settled: %v; %d are to be retried", o.done, len(o.stuck))
	}
}
