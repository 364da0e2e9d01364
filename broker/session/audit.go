package session

import (
	"strconv"

	"github.com/warrenmq/warren/broker/audit"
)

// audit notes what the client has removed: an exchange, a queue, or messages.
func (s *Session) audit(action, name string, messages uint64) {
	log := s.env.Authority.Audit
	if log == nil {
		return
	}
	e := audit.Event{Action: action, User: s.principal.Name(), From: source(s.conn.RemoteAddr()), VHost: s.vhost, Name: name}
	if messages > 0 {
		e.Detail = strconv.FormatUint(messages, 10) + " messages"
	}
	log.Record(e)
}
