package broker

import (
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// post is what the clients of TestRequestsThatCrossFaults know of a message.
type post struct {
	id                  int
	exchange, key       string
	by                  *line
	numbered            bool
	attempts            int // publishes that may have taken effect
	confirmed, returned bool
	copies              map[string]*fate // by queue
	letters             int              // found in the dead-letter queue
}

// fate is what they know of a message in one queue.
type fate struct {
	seen, unflagged int // deliveries
	acks, rejects   int // that may have taken effect
	settled         int // those that have for certain
	left            int // its place in the queue in the end, from 1
	fresh           bool
}

// work is a transaction, or one acknowledgement.
type work struct {
	posts   []*post
	settled []settlement
}

type settlement struct {
	*fate
	tag          uint64
	ack, requeue bool
}

// submit records that the channel's work may take effect.
func (l *line) submit() *work {
	w := l.work
	l.work, l.submitted = work{}, append(l.submitted, &w)
	for _, p := range w.posts {
		p.attempts++
	}
	for _, s := range w.settled {
		if s.ack {
			s.acks++
		} else if !s.requeue {
			s.rejects++
		}
	}
	return &w
}

// done records that the n oldest pieces of work have taken effect.
func (l *line) done(n int) {
	for _, w := range l.submitted[:n] {
		for _, p := range w.posts {
			p.confirmed = true
		}
		for _, s := range w.settled {
			if !s.requeue {
				s.settled++
			}
		}
	}
	l.submitted = l.submitted[n:]
}

func (l *line) confirmed(tag int, multiple, ack bool) {
	if l.published[tag-1] == nil {
		l.d.t.Errorf("publish %d of %d.%d is answered twice", tag, l.id, l.number)
	}
	for i, p := range l.published[:tag] {
		if p == nil || !multiple && i+1 < tag {
			continue
		}
		if l.published[i], p.confirmed = nil, p.confirmed || ack; !ack && len(p.copies) == 1 {
			p.attempts--
		}
		if p.key != "passing" && p.returned != (p.copies == nil) {
			l.d.t.Errorf("m%d is returned: %v", p.id, p.returned)
		}
	}
}

// expect prepares for the content of a delivery. Channel 3 is the one that empties the queues in the end.
func (l *line) expect(s *source, tag uint64, redelivered bool) {
	l.content = func(p *post) {
		if s.queue == "dead" {
			p.letters++
			return
		}
		f := p.copies[s.queue]
		if f.seen++; !redelivered {
			f.unflagged++
		}
		switch {
		case l.number == 3:
			f.left, f.fresh = int(tag), !redelivered
			f.settled++
		case s.noAck:
			f.acks++
			f.settled++
		default:
			l.held[tag] = f
		}
	}
}

// judgeAnswers checks that nothing is unanswered after the faults have ended.
func (d *drawing) judgeAnswers() {
	for _, c := range d.callers {
		for _, list := range c.channels {
			for _, l := range list {
				if !c.ending && (l.failing || len(l.calls) > 0 || slices.ContainsFunc(l.published, func(p *post) bool { return p != nil })) {
					d.t.Errorf("channel %d.%d still waits: %v, %v", c.id, l.number, l.calls, l.published)
				}
			}
		}
	}
}

// judge empties the queues after all connections have ended.
func (d *drawing) judge() {
	d.judgeRemains()
	l := d.client(0).channel(3)
	for _, q := range append(d.queues, "dead") {
		if d.exists(q) {
			l.ask(q, false, true)
		}
	}
	d.wait(time.Second)
	for _, w := range d.commits {
		tookEffect := slices.ContainsFunc(w.settled, func(s settlement) bool { return s.ack && s.acks+s.rejects == 1 && s.left == 0 && d.keeps(s.fate) })
		for _, p := range w.posts {
			for q, f := range p.copies {
				if tookEffect && f.seen == 0 && !d.lossy[q] && !strings.HasPrefix(q, "short") {
					d.t.Errorf("m%d is not in %s, though an ack of its transaction has taken effect", p.id, q)
				}
			}
		}
	}
	for _, p := range d.posts {
		d.judgePost(p)
	}
}

func (d *drawing) exists(q string) bool {
	return d.brokers[0].editor.Catalog().VHost("/").Queue(q) != nil
}

// keeps reports whether only a client can have removed the message.
func (d *drawing) keeps(f *fate) bool {
	return slices.ContainsFunc(d.posts, func(p *post) bool {
		return slices.ContainsFunc(d.queues, func(q string) bool { return p.copies[q] == f && !d.lossy[q] })
	})
}

// judgeRemains checks that nothing is left of the connections.
func (d *drawing) judgeRemains() {
	for _, c := range d.callers {
		select {
		case <-c.session.Ended():
		default:
			d.t.Errorf("connection %d has not ended", c.id)
		}
	}
	for _, q := range d.mortal {
		if d.exists(q) {
			d.t.Errorf("%s has outlived its client", q)
		}
	}
	for _, b := range d.brokers {
		for _, g := range *b.groups.open.Load() {
			_ = g.Do(func(s *queue.Set) {
				if left := s.Oldest(); len(left) > 0 {
					d.t.Errorf("group %d keeps sessions: %v", g.ID, left)
				}
			})
		}
		for _, r := range b.groups.links.RouteStatuses() {
			if r.Waiting > 0 {
				d.t.Errorf("node %d keeps batches: %+v", b.config.Node, r)
			}
		}
	}
	synctest.Wait()
}

func (d *drawing) judgePost(p *post) {
	least, most := 0, 0 // dead letters
	for q, f := range p.copies {
		gone := (p.confirmed || f.seen > 0) && f.left == 0 && f.acks == 0 && !d.lossy[q]
		switch most += min(f.rejects, 1); {
		case f.seen > 0 && p.attempts == 0:
			d.t.Errorf("m%d is in %s though it was refused or not committed", p.id, q)
		case f.unflagged > 1:
			d.t.Errorf("m%d comes again from %s without the flag", p.id, q)
		case f.settled > 1 && !strings.HasPrefix(q, "impatient"):
			d.t.Errorf("m%d has come back to %s after it was settled", p.id, q)
		case gone && f.rejects == 0:
			d.t.Errorf("m%d is lost from %s", p.id, q)
		case gone && (!d.outages || strings.HasPrefix(q, "quorum")):
			least++
		}
		for _, before := range d.posts[:p.id] {
			if e := before.copies[q]; e != nil && before.by == p.by && !p.numbered && e.fresh && f.fresh && e.left > f.left {
				d.t.Errorf("m%d has overtaken m%d in %s", p.id, before.id, q)
			}
		}
	}
	if p.letters < least || p.letters > most {
		d.t.Errorf("m%d has %d dead letters, and not %d to %d", p.id, p.letters, least, most)
	}
}
