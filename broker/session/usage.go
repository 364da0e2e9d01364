package session

import (
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
)

// If usage is metered, users are billed for their connections' activity. Groups count the traffic through durable queues, and the node counts the rest.

// account returns the account that is billed for the connection.
func (s *Session) account() queue.Account {
	return queue.Account{VHost: s.entered, User: s.principal.Name()}
}

// billTime starts (more = 1) or stops (more = -1) billing the connection time.
func (s *Session) billTime(more int64) {
	if !s.local {
		s.env.Usage.Connect(s.account(), more, time.Now())
	}
}

// setBilling sets the account that is billed for the traffic through a door.
func (s *Session) setBilling(door *dispatch.Door) {
	if s.env.Usage != nil {
		door.Pays(s.account(), s.env.Usage.Counts)
	}
}

// countUnrouted bills a message that reaches no queue, since it was published all the same.
func (r *reader) countUnrouted(m *message.Message) {
	if r.env.Usage.Counts() {
		r.env.Usage.Add(r.account(), &queue.Usage{Published: 1, PublishedBytes: int64(m.Length() - message.FixedSize)})
	}
}
