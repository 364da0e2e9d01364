package broker

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
)

// attachTo revives a queue, and gives it a consumer.
func (s *stage) attachTo(q *topology.Queue) {
	var b queue.Batch
	b.Add(&queue.Declare{Queue: queue.ID(q.ID), VHost: q.VHost, Name: q.Name, Config: *q.Config})
	b.Add(&queue.Attach{Queue: queue.ID(q.ID), Consumer: 1})
	leader := s.logs[q.Group-1].leads()
	if err := s.brokers[leader-1].groups.at(q.Group).Propose(oplog.Batch{From: oplog.Origin{Node: leader, Session: 1000, Seq: 1}, Data: b.Bytes()}); err != nil {
		s.t.Fatal(err)
	}
}

// TestAConsumerSavesAQueueWhoseRemovalWaits, with the message that was confirmed meanwhile.
func TestAConsumerSavesAQueueWhoseRemovalWaits(t *testing.T) {
	for name, hold := range map[string]func(*stage, *Broker) (release func()){
		"for its turn": func(_ *stage, b *Broker) func() {
			for range removalsMax {
				b.removals <- struct{}{}
			}
			return func() { <-b.removals }
		},
		"for the metadata": func(s *stage, b *Broker) func() {
			held := make(heldChanges)
			b.editor.Others = held
			return func() { s.advance(lateEvery / 4); close(held) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
				ask(http.MethodPut, "queues/%2F/e", `{"durable": true, "arguments": {"x-expires": 60000}}`, http.StatusCreated)
				synctest.Wait()
				q := s.brokers[2].editor.Catalog().VHost("/").Queue("e")
				leader := s.brokers[s.logs[q.Group-1].leads()-1]
				release := hold(s, leader)
				leader.askQueue(t.Context(), q) // orders what hold has changed before all that the group does later
				for !leader.RemovesLate() {
					time.Sleep(lateEvery / 4)
				}
				time.Sleep(lateEvery * 3 / 2)
				s.attachTo(q)
				ask(http.MethodPost, "exchanges/%2F/amq.default/publish", `{"routing_key": "e", "properties": {}, "payload": "m", "payload_encoding": "string"}`, http.StatusOK)
				release()
				time.Sleep(2 * removeTime)
				if c, _ := leader.askQueue(t.Context(), q); c.Consumers != 1 || c.Ready+c.Unacked != 1 || c.Doomed {
					t.Errorf("the queue is left with %+v", c)
				}
			})
		})
	}
}
