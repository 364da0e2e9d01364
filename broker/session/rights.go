package session

import (
	"crypto/tls"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/protocol"
)

// secured returns the TLS state, or nil without TLS.
func (s *Session) secured() *tls.ConnectionState {
	secure, is := s.conn.Conn.(interface{ ConnectionState() tls.ConnectionState })
	if !is {
		return nil
	}
	state := secure.ConnectionState()
	return &state
}

// refreshRights clears the publisher's cached permission checks if the user's rights have changed.
func (r *reader) refreshRights() {
	if turn := r.principal.Turn(); turn != r.turn {
		r.turn = turn
		r.publisher.Forget()
	}
}

// expireLogin closes the connection when the login expires, unless it is renewed first.
func (r *reader) expireLogin() {
	r.stopExpiry()
	if end := r.principal.Expires(); !end.IsZero() {
		r.expiry = startCountdown(func() time.Duration { return time.Until(end) }, func() {
			r.logger.Warn().Str("user", r.principal.Name()).Msg("the connection is closed: its token has expired")
			r.Close(protocol.Errorf(protocol.CodeConnectionForced, "credential expired"))
		})
	}
}

func (r *reader) stopExpiry() {
	if r.expiry != nil {
		r.expiry.stop()
	}
}

// updateSecret replaces the token that the client logged in with. Whatever it logged in with, its permissions are checked again, as in
// RabbitMQ: consumers whose queue the user may no longer read are cancelled.
func (r *reader) updateSecret(m *protocol.ConnectionUpdateSecret) {
	if _, err := r.principal.Renew(auth.Secret(m.NewSecret)); err != nil {
		r.logger.in(&r.env.Logins).Warn().Str("user", r.principal.Name()).Err(err).Msg("a new secret is refused")
		r.dismiss(protocol.Errorf(protocol.CodeNotAllowed, "New secret was refused by one of the backends"), m.ID())
		return
	}
	if refusal := r.principal.Enter(r.catalog(), r.vhost); refusal != nil {
		r.dismiss(refusal, m.ID())
		return
	}
	r.refreshRights()
	r.expireLogin()
	r.orderAfterPublishes(func(w *writer) {
		w.reviewNow()
		w.sendOnChannel0(&protocol.ConnectionUpdateSecretOk{})
	})
}

// cancelForbidden cancels the consumers of queues that the user may no longer read. They keep their unacknowledged messages.
func (w *writer) cancelForbidden(may func(queue string) bool) {
	for _, c := range w.consumers {
		switch {
		case !c.reads() || may(c.name):
		case c.attached:
			w.revoke(c)
		default:
			c.forbidden = true
		}
	}
}

// revoke cancels a consumer whose user has lost read permission. Deliveries in flight are requeued, unless they may already count as
// settled: those would be lost, so they are delivered, and the consumer keeps its tag until then.
func (w *writer) revoke(c *consumer) {
	w.logger.Warn().Str("user", w.principal.Name()).Str("queue", c.name).Str("consumer", c.tag).Msg("a consumer is cancelled: its user may no longer read the queue")
	if c.noAck {
		w.detachWithRetry(c, func() { w.announceRevoked(c) })
		return
	}
	w.announceRevoked(c)
	w.detachWithRetry(c, func() { w.returnUnseen(c) })
	c.gone, c.early = true, nil
	w.returnHeld(c)
}

// reads reports whether c is an active consumer on an open channel.
func (c *consumer) reads() bool { return !c.gone && !c.getter && !c.onChannel.closed }

// announceRevoked frees a consumer's tag and notifies the client, unless it has ended the consumer itself: by now the tag, or the
// channel's number, may be another's.
func (w *writer) announceRevoked(c *consumer) {
	o := c.onChannel
	if o.consumers[c.tag] != c || w.torn {
		return
	}
	delete(o.consumers, c.tag)
	w.tellConsumerGone(c)
	w.mark(o)
	if w.client.cancelNotify {
		w.replyOn(o, &protocol.BasicCancel{ConsumerTag: c.tag, NoWait: true})
	}
}
