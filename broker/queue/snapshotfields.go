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
	w.Int64(&s.index)
	w.Int64(&s.now, &s.woken)
	sessions := slices.Collect(maps.Values(s.sessions))
	sortSessions(sessions)
	w.List(&sessions, func(ses **session) {
		s.codeSessionKey(w, ses)
		(*ses).code(w, s.format)
	})
	if withParked {
		s.codeParked(w)
	}
	if s.format >= format.V3 {
		s.meter.code(w)
		w.Map(&s.jobs, cmp.Compare, func(id *ID, jobs *[]*Job) {
			w.Int64(id)
			w.List(jobs, func(j **Job) { codec.Made(j).code(w) })
		})
	}
}

// codeLast codes the optional fields that follow the queues.
func (s *Set) codeLast(w *codec.Codec) {
	lags := s.lag != 0 || s.skipped != 0
	follows := func(needed bool) bool {
		return s.format >= format.V3 && (needed || s.era != 0 || w.Reading && w.Left() > 0)
	}
	if follows(lags || s.configured != 0 || s.letterNumberFloor != 0) {
		w.Int64(&s.configured)
	}
	if follows(lags || s.letterNumberFloor != 0) {
		w.Int64(&s.letterNumberFloor)
	}
	if follows(lags || s.sourceOffset != 0) {
		w.Int64(&s.sourceOffset)
	}
	if follows(lags) {
		w.Int64(&s.lag, &s.skipped)
	}
	if follows(s.era != 0) {
		w.Int64(&s.era, &s.eraBegan)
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

func (k *SessionKey) code(w *codec.Codec) { w.Int64(&k.Node, &k.Session) }

func (ses *session) code(w *codec.Codec, at format.Version) {
	w.Int64(&ses.last)
	if at < format.V3 {
		return
	}
	ses.codeFlags(w)
	w.List(&ses.refusals, func(r *refusal) {
		w.Int64(&r.seq)
		w.Int16(&r.channel)
		w.Int64(&r.first)
		w.Int32(&r.count)
	})
	ses.unsent.code(w)
	w.Optional(&ses.payer, func(p *payer) { p.account.code(w) })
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
	if w.Int8(&flags); w.Reading {
		ses.asksAgain = flags&sessionAsksAgain != 0
	}
	if flags&sessionPolls != 0 {
		w.List(&ses.polled, func(id *ID) { w.Int64(id) })
	}
}

func (s *Set) codeParked(w *codec.Codec) {
	w.Int64(&s.revision)
	queues := s.parked.queues // decoded runs go through add, which counts them
	w.Map(&queues, cmp.Compare, func(id *ID, waiting *[]parkedRun) {
		w.Int64(id)
		w.List(waiting, func(e *parkedRun) {
			e.to.code(w)
			e.Run.Code(w)
			w.Int16(&e.channel)
			w.Int64(&e.number, &e.seq)
			w.Bytes(&e.head)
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
	w.Bool(&m.on)
	w.Int64(&m.ends)
	w.Int64(&m.filed)
	open := m.now().Accounts
	codeAccounts(w, &open)
	if w.Reading {
		m.open = map[Account]*Usage{}
		for _, one := range open {
			m.of(one.Account).Add(&one.Usage)
		}
	}
	w.List(&m.closed, func(h *HourUsage) {
		w.Int64(&h.Hour)
		codeAccounts(w, &h.Accounts)
	})
}

func (j *Job) code(w *codec.Codec) {
	w.Int64(&j.Number)
	w.Int8(&j.State)
	w.Bytes(&j.Task)
	j.At.Code(w)
	w.Int64(&j.Begun, &j.Ended, &j.Total, &j.Looked, &j.Moving, &j.Moved)
	j.Stayed.code(w)
	w.Int64(&j.Last)
}

func (s *Set) codeQueue(w *codec.Codec, q *queue) {
	w.Int64(&q.id)
	w.String(&q.vhost, &q.name)
	if w.Reading {
		var config Config
		config.code(w)
		s.configure(q, config)
		q.ownExtras()
		defer q.shareExtras()
	} else {
		q.config.code(w)
	}
	w.Bool(&q.everUsed, &q.deleted, &q.quiescing)
	w.Int64(&q.lastUsed, &q.armed)
	w.Int64(&q.outboxNext)
	q.stats.code(w)
	q.lanes.Code(w)
	q.returned.Code(w)
	s.codeOutbox(w, q)
	q.stream.Code(w)
	w.Bool(&q.scanning)
	q.waiting.Code(w)
	q.keys.Code(w, q.config.Type == Relay)
	q.producers.code(w, s.format)
	q.letters.code(w)
	w.Int64(&q.overdue)
	if s.format >= format.V3 {
		q.reach.Code(w)
		w.Optional(&q.former, func(former *Config) { former.code(w) })
	}
	one := func(c **consumer) { s.codeConsumer(w, codec.Made(c)) }
	w.List(&q.consumers, one)
	w.List(&q.detached, one)
	q.codeTurns(w)
}

func (st *Stats) code(w *codec.Codec) {
	w.Int64(&st.Published, &st.Delivered, &st.DeliveredNoAck, &st.Got, &st.GotNoAck, &st.GotEmpty, &st.Redelivered)
	w.Int64(&st.Acked, &st.Dropped, &st.Expired, &st.DeadLettered)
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
	w.Int8(&d.reason)
	w.Bool(&d.flagged)
}

func (d *departure) codeMove(w *codec.Codec) {
	var m move // job 0: they are dead letters
	if d.move != nil {
		m = *d.move
	}
	if w.Int64(&m.job); m.job == 0 {
		return
	}
	if m.Target.code(w); w.Reading {
		d.move = &move{m.job, m.Target}
	}
}

func (p *producers) code(w *codec.Codec, at format.Version) {
	w.Map(p, cmp.Compare, func(id *uint64, value **producer) {
		one := codec.Made(value)
		w.Int64(id, &one.last, &one.used)
		if at >= format.V3 {
			one.refused.code(w)
		}
	})
}

func (p *letters) code(w *codec.Codec) {
	w.Map(p, cmp.Compare, func(id *ID, value **sourceLetters) {
		one := codec.Made(value)
		w.Int64(id)
		w.Int64(&one.used)
		one.Numbers.code(w)
	})
}

func (s *Set) codeConsumer(w *codec.Codec, c *consumer) {
	s.codeSessionKey(w, &c.session)
	w.Int32(&c.id)
	w.Int16(&c.channel)
	w.String(&c.tag)
	w.Bytes(&c.arguments)
	w.Int64(&c.priority)
	w.Int32(&c.prefetch)
	w.Int64(&c.window, &c.timeout)
	w.Int64(&c.next)
	codeAckMode(w, &c.noAck, &c.automatic, &c.early)
	w.Bool(&c.exclusive, &c.getter, &c.gone, &c.unfiltered)
	w.Int64(&c.cursor)
	w.List(&c.filters, func(hash *uint32) { w.Int32(hash) })
	c.unacked.Code(w, s.format >= format.V3, func(h *runs.Noted[deliveryTime]) {
		w.Int64(&h.Note)
		h.Code(w)
	}, func(t *deliveryTime, w *codec.Codec) { w.Int64(t) })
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
			w.Count(places[*c])
		} else if n := w.Count(0); n > 0 && n <= len(q.consumers) {
			*c = q.consumers[n-1]
		}
	}
	place(&q.single)
	place(&q.exclusive)
	order := q.servingOrder()
	w.List(&order, func(c **consumer) {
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
