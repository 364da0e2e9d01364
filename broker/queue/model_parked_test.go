package queue

import (
	"fmt"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// hold lets a message wait for a queue that is not here. The first such queue answers for it.
func (m *model) hold(b *burst, i int, id ID, answers bool) {
	number := uint64(0)
	if answers && b.number != 0 {
		number = b.number + uint64(i)
	}
	if len(m.early[id]) == 0 {
		m.seen.add("unknown", "q%d", id)
	}
	m.early[id] = append(m.early[id], modelEarly{b.messages[i], m.entry, m.from, b.channel, number, m.seq, m.unsent()})
}

// transferConfirm has another queue answer for a message that waits for it too.
func (m *model) passOn(e *modelEarly) bool {
	if e.number == 0 || m.format < format.V3 {
		return false
	}
	for _, id := range slices.Sorted(maps.Keys(m.early)) {
		for i := range m.early[id] {
			other := &m.early[id][i]
			if other.number == 0 && other.entry == e.entry && string(other.msg.RoutingKey) == string(e.msg.RoutingKey) {
				other.number = e.number
				return true
			}
		}
	}
	return false
}

// takeOn has a queue that refuses a message answer for it, in place of another that it waits for.
func (m *model) takeOn(e *modelEarly) {
	for _, waiting := range m.early {
		for i := range waiting {
			if other := &waiting[i]; other.number != 0 && other.entry == e.entry && string(other.msg.RoutingKey) == string(e.msg.RoutingKey) {
				e.number, other.number = other.number, 0
			}
		}
	}
}

// arrive puts what has waited into its queue.
func (m *model) arrive(q *modelQueue) {
	from, entry, seq := m.from, m.entry, m.seq
	waiting := m.early[q.id]
	delete(m.early, q.id)
	for i := range waiting {
		e := &waiting[i]
		m.from, m.entry, m.seq = e.from, e.entry, e.seq
		m.arrived++
		m.waited = e
		refused := m.refuses(q, &e.msg)
		if refused && m.format >= format.V3 {
			m.takeOn(e)
		}
		b := &burst{channel: e.channel, number: e.number, targets: []ID{q.id}, messages: []message.Message{e.msg}}
		m.hand(b, 0, refused, m.mayTurnAway(q.id))
		if refused || !m.passOn(e) {
			m.confirm(b, 0, refused)
		}
	}
	m.from, m.entry, m.seq, m.waited = from, entry, seq, nil
	m.answered(waiting)
	if len(waiting) > 0 {
		m.settle(q)
	}
}

// discardParked answers for what has waited for a queue that does not come.
func (m *model) turnBack(id ID) {
	from := m.from
	waiting := m.early[id]
	delete(m.early, id)
	for _, e := range waiting {
		if m.from = e.from; !m.passOn(&e) {
			m.confirm(&burst{channel: e.channel, number: e.number}, 0, false)
		}
	}
	m.from = from
	m.answered(waiting)
}

// answered says which batches are applied now that messages are answered for that have waited.
func (m *model) answered(messages []modelEarly) {
	said := map[batchKey]bool{}
	for _, e := range messages {
		batch := batchKey{e.from, e.seq}
		if e.number != 0 && !said[batch] {
			m.applied(e.from, e.seq)
		}
		said[batch] = said[batch] || e.number != 0
	}
}

// applied says that a batch is, unless some of it waits for an answer.
func (m *model) applied(from SessionKey, seq uint64) {
	for _, waiting := range m.early {
		if slices.ContainsFunc(waiting, func(e modelEarly) bool { return e.from == from && e.seq == seq && e.number != 0 }) {
			return
		}
	}
	if seq != 0 {
		m.seen.add(fmt.Sprint("replies ", from), "applied %d", seq)
	}
}

// answerAgain answers for messages that were published before, unless they wait: as the first time, if the session has said that
// it may ask. Else what a queue may have turned away counts as refused.
func (m *model) answerAgain(b *burst) {
	ses := m.session()
	for i := range b.messages {
		number := b.number + uint64(i)
		refused := ses.refused[modelRefusal{m.seq, b.channel, number}]
		if !ses.asksAgain {
			refused = slices.ContainsFunc(b.targets, m.mayTurnAway)
		}
		if b.number == 0 || !m.waits(b.channel, number) {
			m.confirm(b, i, refused)
		}
	}
}

// remember notes what a session was told of a message.
func (m *model) remember(channel uint16, number uint64, refused bool) {
	if ses := m.sessions[m.from]; refused && ses != nil && ses.asksAgain {
		ses.refused[modelRefusal{m.seq, channel, number}] = true
	}
}

func (m *model) heard(seq uint64) {
	ses := m.session()
	ses.asksAgain = true
	if ses.refused == nil {
		ses.refused = map[modelRefusal]bool{}
	}
	maps.DeleteFunc(ses.refused, func(r modelRefusal, _ bool) bool { return r.seq <= seq })
}

func (m *model) waits(channel uint16, number uint64) bool {
	for _, waiting := range m.early {
		if slices.ContainsFunc(waiting, func(e modelEarly) bool { return e.from == m.from && e.channel == channel && e.number == number }) {
			return true
		}
	}
	return false
}
