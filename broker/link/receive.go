package link

import (
	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// handle registers the handlers for other nodes' messages about groups.
func (l *Links) handle() {
	for kind, take := range map[byte]peers.Handler{
		kindAttach: l.attach, kindResume: l.resume, kindAttached: l.attached, kindRefused: l.refused, kindPropose: l.propose, kindEvents: l.events,
		kindTook: l.took, kindGone: l.gone, kindAgain: l.again, kindLeads: l.leads,
	} {
		l.Brokers.Handle(kind, take)
	}
}

func (l *Links) attach(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	m := r.attach()
	if r.Bad {
		return peers.ErrMessage
	}
	if w := l.known(m.group); w != nil {
		w.host.asked(from, m)
	} else {
		l.refuse(m.group, from, m.epoch)
	}
	return nil
}

func (l *Links) resume(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	m := r.attach()
	if r.Bad {
		return peers.ErrMessage
	}
	if w := l.known(m.group); w != nil {
		w.host.resume(from, m)
	}
	return nil
}

func (l *Links) attached(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	id, epoch := r.Number(), r.Number()
	last := make([]uint64, r.Count(1))
	for i := range last {
		last[i] = r.Number()
	}
	if r.Bad {
		return peers.ErrMessage
	}
	if w := l.known(id); w != nil {
		w.route.attached(from, epoch, last)
	}
	return nil
}

func (l *Links) refused(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	id, epoch, leader := r.Number(), r.Number(), r.Number()
	if r.Bad {
		return peers.ErrMessage
	}
	if epoch == noEpoch {
		l.claims.set(id, from, false)
	} else if w := l.known(id); w != nil {
		w.route.step(func(c *attach.Client) { c.Refused(from, epoch, leader) })
	}
	return nil
}

// propose accepts a batch of a remote session. This is the only time it is parsed between the network and the log.
func (l *Links) propose(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	m := r.propose()
	if r.Bad || queue.Check(m.Batch.Data) != nil {
		return peers.ErrMessage
	}
	if w := l.known(m.group); w != nil {
		w.host.step(func(s *attach.Server) { s.Propose(from, m.Proposal, l.Revision()) })
	} else {
		l.refuse(m.group, from, m.Epoch)
	}
	return nil
}

// refuse notifies a node that it is not attached to a group, and of who leads it.
func (l *Links) refuse(id, node, epoch uint64) {
	l.trySend(id, node, appendRefused(nil, id, epoch, l.Leader(id)))
}

func (l *Links) events(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	m := r.events()
	if r.Bad { // no later event may follow the gap, in whichever group it is
		l.routes(func(c *attach.Client) { c.Lost(from) })
		return peers.ErrMessage
	}
	w := l.known(m.group)
	if w == nil {
		return nil
	}
	for _, p := range m.parcels {
		replaceOutcome(p.Events, unreadable, queue.Unavailable)
		bytes := bytesOf(p.Events)
		if len(data)-bytes > pinnedMost {
			copyRecords(p.Events)
		}
		w.receive(from, m.epoch, p.To, p.Events)
		w.taken(p.To, bytes)
	}
	return nil
}

func (l *Links) took(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	m := r.took()
	if r.Bad {
		return peers.ErrMessage
	}
	if w := l.known(m.group); w != nil {
		w.host.step(func(s *attach.Server) { s.Took(from, m.epoch, m.key, m.bytes) })
	}
	return nil
}

func (l *Links) gone(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	m := r.took()
	if r.Bad {
		return peers.ErrMessage
	}
	if w := l.known(m.group); w != nil {
		w.host.step(func(s *attach.Server) { s.Gone(from, m.epoch, m.key) })
	}
	return nil
}

func (l *Links) again(from uint64, _ []byte) error {
	l.routes(func(c *attach.Client) { c.Lost(from) })
	l.claims.forget(from)
	l.resyncNode(from) // it missed what was sent before its broker was running
	return nil
}

func (l *Links) leads(from uint64, data []byte) error {
	r := reader{&peers.Reader{Data: data}}
	id := r.Number()
	if r.Bad {
		return peers.ErrMessage
	}
	l.claims.set(id, from, true)
	if w := l.known(id); w != nil {
		w.route.step(func(c *attach.Client) { c.Leads(from) })
	}
	return nil
}
