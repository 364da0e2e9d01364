package queue

import (
	"reflect"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// extras is the part of a queue's state that most queues never need. It would be two fifths of an idle queue's memory.
type extras struct {
	returned    runs.Returns // requeued messages
	stream      runs.Stream
	waiting     runs.Wheel // delayed until due
	keys        runs.Keys  // for deduplication
	producers   producers
	letters     letters // received from other queues' outboxes
	outbox      runs.Ledger[departure]
	outboxBytes int64
	told        uint64  // entry of the last DeadLetters effect
	former      *Config // nil: letters in the outbox are routed by config; see keepExchange
}

// noExtras is shared by all queues, of all groups, that have none. It must never be written to; the random tests check that after each step.
var noExtras extras

// ownExtras makes the queue's extras writable.
func (q *queue) ownExtras() {
	if q.extras == &noExtras {
		q.extras = &extras{}
	}
}

// shareExtras replaces empty extras with noExtras.
func (q *queue) shareExtras() {
	if reflect.ValueOf(q.extras).Elem().IsZero() {
		q.extras = &noExtras
	}
}
