package queue

import (
	"cmp"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// The fields of a snapshot, in encoding order. Snapshot and Restore both use these functions. A new field needs a new format, and must be
// guarded by a check for that format.

// codeShared codes what belongs to no single queue. The oldest snapshots have nothing parked.
func (s *Set) codeShared(w *codec.Codec, withParked bool) {
	codec.Int64(w, &s.index)
	codec.Int64(w, &s.now, &s.woken)
	sessions := slices.Collect(maps.Values(s.sessions))
	sortSessions(sessions)
	codec.List(w, &sessions, func(ses **session) {
		s.codeSessionKey(w, ses)
		(*ses).code(w, s.format)
	})
	if withParked {
		s.codeParked(w)
	}
	if s.format >= format.V3 {
		s.meter.code(w)
		codec.Map(w, &s.jobs, cmp.Compare, func(id *ID, jobs *[]*Job) {
			codec.Int64(w, id)
			codec.List(w, jobs, func(j **Job) { codec.Made(j).code(w) })
		})
	}
}

// codeLast codes the optional fields that follow the queues.
func (s *Set) codeLast(w *codec.Codec) {
	lags := s.lag != 0 || s.skipped != 0
	follows := func(needed bool) bool {
		return s.format >= format.V3 && (needed || s.era != 0 || w.Reading && len(w.Data) > 0)
	}
	if follows(lags || s.configured != 0 || s.letterNumberFloor != 0) {
		codec.Int64(w, &s.configured)
	}
	if follows(lags || s.letterNumberFloor != 0) {
		codec.Int64(w, &s.letterNumberFloor)
	}
	if follows(lags || s.sourceOffset != 0) {
		codec.Int64(w, &s.sourceOffset)
	}
	if follows(lags) {
		codec.Int64(w, &s.lag, &s.skipped)
	}
	if follows(s.era != 0) {
		codec.Int64(w, &s.era, &s.eraBegan)
	}
}

// codeSessionKey codes a reference to a session. Reading creates the session on first use.
func (s *Set) codeSessionKey(w *codec.Codec, ses **session) {
	if !w.Reading {
		(*ses).key.code(w)
		return
	}
	var key SessionKey
	key.code(w)
	*ses = s.session(key)
}

func (k *SessionKey) code(w *codec.Codec) { codec.Int64(w, &k.Node, &k.Session) }

func (ses *session) code(w *codec.Codec, at format.Version) {
	codec.Int64(w, &ses.last)
	if at < format.V3 {
		return
	}
	ses.codeFlags(w)
	codec.List(w, &ses.refusals, func(r *refusal) {
		codec.Int64(w, &r.seq)
		codec.Int16(w, &r.channel)
		codec.Int64(w, &r.first)
		codec.Int32(w, &r.count)
	})
	ses.unsent.code(w)
	codec.Optional(w, &ses.payer, func(p *payer) { p.account.code(w) })
}

// The flags of a session.
const (
	sessionAsksAgain = 1 << iota
	sessionPolls     // the list of queues follows
)

func (ses *session) codeFlags(w *codec.Codec) {
	var flags uint8
	if ses.asksAgain {
		flags |= sessionAsksAgain
	}
	if len(ses.polled) > 0 {
		flags |= sessionPolls
	}
	if codec.Int8(w, &flags); w.Reading {
		ses.asksAgain = flags&sessionAsksAgain != 0
	}
	if flags&sessionPolls != 0 {
		codec.List(w, &ses.polled, func(id *ID) { codec.Int64(w, id) })
	}
}

func (s *Set) codeParked(w *codec.Codec) {
	codec.Int64(w, &s.revision)
	queues := s.parked.queues // decoded runs go through add, which counts them
	codec.Map(w, &queues, cmp.Compare, func(id *ID, waiting *[]parkedRun) {
		codec.Int64(w, id)
		codec.List(w, waiting, func(e *parkedRun) {
			e.to.code(w)
			e.Run.Code(w)
			codec.Int16(w, &e.channel)
			codec.Int64(w, &e.number, &e.seq)
			codec.Bytes(w, &e.head)
			if s.format >= format.V3 {
				e.unsent.code(w)
			}
			if w.Reading {
				s.parked.add(*id, *e)
			}
		})
	})
}

func (m *meter) code(w *codec.Codec) {
	codec.Bool(w, &m.on)
	codec.Int64(w, &m.ends)
	codec.Int64(w, &m.filed)
	open := m.now().Accounts
	codeAccounts(w, &open)
	if w.Reading {
		m.open = map[Account]*Usage{}
		for _, one := range open {
			m.of(one.Account).Add(&one.Usage)
		}
	}
	codec.List(w, &m.closed, func(h *HourUsage) {
		codec.Int64(w, &h.Hour)
		codeAccounts(w, &h.Accounts)
	})
}

func (j *Job) code(w *codec.Codec) {
	codec.Int64(w, &j.Number)
	codec.Int8(w, &j.State)
	codec.Bytes(w, &j.Task)
	j.At.Code(w)
	codec.Int64(w, &j.Begun, &j.Ended, &j.Total, &j.Looked, &j.Moving, &j.Moved)
	j.Stayed.code(w)
	codec.Int64(w, &j.Last)
}

func (s *Set) codeQueue(w *codec.Codec, q *queue) {
	codec.Int64(w, &q.id)
	codec.String(w, &q.vhost, &q.name)
	if w.Reading {
		var config Config
		config.code(w)
		s.configure(q, config)
		q.ownExtras()
		defer q.shareExtras()
	} else {
		q.config.code(w)
	}
	codec.Bool(w, &q.everUsed, &q.deleted, &q.quiescing)
	codec.Int64(w, &q.lastUsed, &q.armed)
	codec.Int64(w, &q.outboxNext)
	q.stats.code(w)
	q.lanes.Code(w)
	q.returned.Code(w)
	s.codeOutbox(w, q)
	q.stream.Code(w)
	codec.Bool(w, &q.scanning)
	q.waiting.Code(w)
	q.keys.Code(w, q.config.Type == Relay)
	q.producers.code(w, s.format)
	q.letters.code(w)
	codec.Int64(w, &q.overdue)
	if s.format >= format.V3 {
		q.reach.Code(w)
		codec.Optional(w, &q.former, func(former *Config) { former.code(w) })
	}
	one := func(c **consumer) { s.codeConsumer(w, codec.Made(c)) }
	codec.List(w, &q.consumers, one)
	codec.List(w, &q.detached, one)
	q.codeTurns(w)
}

func (st *Stats) code(w *codec.Codec) {
	codec.Int64(w, &st.Published, &st.Delivered, &st.DeliveredNoAck, &st.Got, &st.GotNoAck, &st.GotEmpty, &st.Redelivered)
	codec.Int64(w, &st.Acked, &st.Dropped, &st.Expired, &st.DeadLettered)
}

func (s *Set) codeOutbox(w *codec.Codec, q *queue) {
	q.outbox.Code(w, s.format >= format.V3, func(d *runs.Noted[departure]) {
		d.Note.codeReason(w)
		if d.Code(w); s.format >= format.V3 {
			d.Note.codeMove(w)
		}
	}, (*departure).code)
}

func (d *departure) code(w *codec.Codec) {
	d.codeReason(w)
	d.codeMove(w)
}

func (d *departure) codeReason(w *codec.Codec) {
	codec.Int8(w, &d.reason)
	codec.Bool(w, &d.flagged)
}

func (d *departure) codeMove(w *codec.Codec) {
	var m move // job 0: they are dead letters
	if d.move != nil {
		m = *d.move
	}
	if codec.Int64(w, &m.job); m.job == 0 {
		return
	}
	if m.Target.code(w); w.Reading {
		d.move = &move{m.job, m.Target}
	}
}

func (p *producers) code(w *codec.Codec, at format.Version) {
	codec.Map(w, p, cmp.Compare, func(id *uint64, value **producer) {
		one := codec.Made(value)
		codec.Int64(w, id, &one.last, &one.used)
		if at >= format.V3 {
			one.refused.code(w)
		}
	})
}

func (p *letters) code(w *codec.Codec) {
	codec.Map(w, p, cmp.Compare, func(id *ID, value **sourceLetters) {
		one := codec.Made(value)
		codec.Int64(w, id)
		codec.Int64(w, &one.used)
		one.Numbers.code(w)
	})
}

func (s *Set) codeConsumer(w *codec.Codec, c *consumer) {
	s.codeSessionKey(w, &c.session)
	codec.Int32(w, &c.id)
	codec.Int16(w, &c.channel)
	codec.String(w, &c.tag)
	codec.Bytes(w, &c.arguments)
	codec.Int64(w, &c.priority)
	codec.Int32(w, &c.prefetch)
	codec.Int64(w, &c.window, &c.timeout)
	codec.Int64(w, &c.next)
	codeAckMode(w, &c.noAck, &c.automatic, &c.early)
	codec.Bool(w, &c.exclusive, &c.getter, &c.gone, &c.unfiltered)
	codec.Int64(w, &c.cursor)
	codec.List(w, &c.filters, func(hash *uint32) { codec.Int32(w, hash) })
	c.unacked.Code(w, s.format >= format.V3, func(h *runs.Noted[deliveryTime]) {
		codec.Int64(w, &h.Note)
		h.Code(w)
	}, func(t *deliveryTime, w *codec.Codec) { codec.Int64(w, t) })
	if s.format >= format.V3 {
		c.reach.Code(w)
	}
}

// codeTurns codes the single active consumer, the exclusive one and the serving order. Each consumer is coded as its position in the
// queue's list, from 1; 0 means none.
func (q *queue) codeTurns(w *codec.Codec) {
	places := map[*consumer]int{}
	for i, c := range q.consumers {
		places[c] = i + 1
	}
	place := func(c **consumer) {
		if !w.Reading {
			codec.Count(w, places[*c])
		} else if n := codec.Count(w, 0); n > 0 && n <= len(q.consumers) {
			*c = q.consumers[n-1]
		}
	}
	place(&q.single)
	place(&q.exclusive)
	order := q.servingOrder()
	codec.List(w, &order, func(c **consumer) {
		if place(c); w.Reading && *c != nil {
			q.enter(*c)
		}
	})
}

// servingOrder returns the consumers in all levels, in order.
func (q *queue) servingOrder() []*consumer {
	var order []*consumer
	for i := range q.levels {
		order = append(order, q.levels[i].waiting[q.levels[i].at:]...)
	}
	return order
}
