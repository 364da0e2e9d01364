package session

import (
	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/english"
)

// audit records that the client has deleted an exchange, a queue or messages.
func (s *Session) audit(action, name string, messages uint64) {
	log := s.env.Authority.Audit
	if log == nil {
		return
	}
	e := audit.Event{Action: action, User: s.principal.Name(), From: source(s.conn.RemoteAddr()), VHost: s.vhost, Name: name}
	if messages > 0 {
		e.Detail = english.Count(messages, "message")
	}
	log.Record(e)
}
