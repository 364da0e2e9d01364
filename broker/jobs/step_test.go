package jobs

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// lossy is a log that does not find the bytes of its messages.
type lossy struct {
	oplog.DirectHost
	oplog.Log
	machine oplog.Machine
}

func (l *lossy) Open(id uint64, members []uint64, m oplog.Machine) (_ oplog.Log, err error) {
	l.machine = m
	l.Log, err = l.DirectHost.Open(id, members, m)
	return l, err
}

func (*lossy) Near(oplog.Span) ([]byte, bool) { return nil, false }

// startJob makes a group with a queue of messages that cannot be read, and a job for it that nobody works on.
func startJob(t *testing.T, messages int) (*topology.Editor, key) {
	return startJobOn(t, &lossy{}, messages)
}

func startJobOn(t *testing.T, log *lossy, messages int) (*topology.Editor, key) {
	log.Clock = func() int64 { return 1 }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 }})
	must(err)
	_, err = editor.PutVHost(t.Context(), "/", nil)
	must(err)
	q, err := editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q"}, topology.Unlimited("anybody"), nil)
	must(err)
	hooks := group.Hooks{Catalog: editor.Catalog, FirstSession: 1, Work: func(*group.Group, queue.ID) {}}
	g, err := group.Open(1, log, []uint64{1}, group.NewInboxes(1), hooks, zerolog.Nop())
	must(err)
	t.Cleanup(func() { must(g.Close()) })
	at := key{g, queue.ID(q.ID)}
	_, err = group.Asked(t.Context(), g, (*queue.Set).Entry) // the queue is declared by then
	must(err)
	var b queue.Batch
	for range messages {
		b.Publish(1, 0, []queue.ID{at.queue}, &message.Message{Priority: message.NoPriority})
	}
	b.Add(&queue.StartJob{Queue: at.queue, Task: []byte(`{"checked":true,"to":"nowhere"}`)})
	must(g.Carry(t.Context(), &b, func(s *queue.Set) bool { return len(s.Jobs(at.queue)) == 1 }))
	return editor, at
}

// TestAJobWaitsForTheNewestMetadata: older ones may lack a queue or a binding, or have a permission that was taken away.
func TestAJobWaitsForTheNewestMetadata(t *testing.T) {
	editor, at := startJob(t, 0)
	for _, newest := range []bool{false, true} {
		w := New(&Env{Catalog: editor.Catalog, Clock: func() int64 { return 1 }, MayRoute: func() bool { return newest }})
		again, _ := w.step(at)
		done, err := group.Asked(t.Context(), at.group, func(s *queue.Set) bool { return s.Jobs(at.queue)[0].State == queue.JobDone })
		if err != nil || !again || done != newest {
			t.Errorf("newest %t: done %t, goes on %t, %v", newest, done, again, err)
		}
		w.Close()
	}
}

// TestAJobCountsWhatItCannotRead: else it ends as if it had left nothing behind.
func TestAJobCountsWhatItCannotRead(t *testing.T) {
	editor, at := startJob(t, 3)
	w := New(&Env{Catalog: editor.Catalog, Clock: func() int64 { return 1 }})
	defer w.Close()
	for more := true; more; {
		more, _ = w.step(at)
	}
	j, err := group.Asked(t.Context(), at.group, func(s *queue.Set) queue.Job { return s.Jobs(at.queue)[0] })
	if err != nil || j.State != queue.JobDone || j.Looked != 3 || j.Stayed.Total() != 3 {
		t.Errorf("%+v, %v", j, err)
	}
}

// TestAJobOutlastsAStalledGroup, as when a read of the disk hangs: nothing wakes its worker a second time.
func TestAJobOutlastsAStalledGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		editor, at := startJob(t, 0)
		w := New(&Env{Catalog: editor.Catalog, Clock: func() int64 { return 1 }})
		defer w.Close()
		if err := at.group.Do(func(*queue.Set) { time.Sleep(20 * time.Second) }); err != nil {
			t.Fatal(err)
		}
		w.Wake(at.group, at.queue)
		time.Sleep(time.Hour)
		j, err := group.Asked(t.Context(), at.group, func(s *queue.Set) queue.Job { return s.Jobs(at.queue)[0] })
		if err != nil || j.State != queue.JobDone {
			t.Errorf("the job is in state %v: %v", j.State, err)
		}
	})
}

// TestAWorkerEndsWithTheLeadership: a follower keeps each question until it leads again, so that it looks like a stalled leader.
func TestAWorkerEndsWithTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lossy{}
		editor, at := startJobOn(t, log, 0)
		w := New(&Env{Catalog: editor.Catalog, Clock: func() int64 { return 1 }})
		defer w.Close()
		if err := log.Do(func() { log.machine.Lead(false) }); err != nil {
			t.Fatal(err)
		}
		w.Wake(at.group, at.queue)
		time.Sleep(time.Hour)
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.busy) > 0 {
			t.Error("the worker still asks")
		}
	})
}
