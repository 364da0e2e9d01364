package rights

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// ErrUnknown is returned when it cannot be established whether a node still routes by an older view.
var ErrUnknown = errors.New("the change is made, but too many nodes do not answer to be sure that it is in effect everywhere")

// Spread announces a committed change to all nodes, and returns when none routes by an older view any more.
func (r *Rights) Spread(ctx context.Context, revision int64) error {
	nodes, began := r.Nodes(), r.Now()
	c := r.begin(revision)
	defer r.end(c)
	for {
		wait, done := r.remaining(c, nodes, began)
		if done {
			return nil
		}
		select {
		case <-c.news:
		case <-time.After(min(wait, resendAfter)):
			r.announce(c, r.Nodes()) // a voter may have joined
		case <-ctx.Done():
			return ErrUnknown
		}
	}
}

// begin announces a change to all nodes.
func (r *Rights) begin(revision int64) *change {
	c := &change{
		revision: revision, has: map[uint64]bool{r.Node: true}, noted: map[uint64]bool{}, granted: map[uint64]time.Duration{}, news: make(chan struct{}, 1),
	}
	older := r.note(revision)
	r.mu.Lock()
	c.note(r.Node, older, r.Now())
	r.changes[c] = true
	r.mu.Unlock()
	r.announce(c, r.Nodes())
	return c
}

// note records a node's kindNoted answer.
func (c *change) note(node uint64, older []uint64, now time.Duration) {
	c.noted[node] = true
	for pair := range slices.Chunk(older, 2) {
		c.granted[pair[0]] = max(c.granted[pair[0]], now+time.Duration(pair[1]))
	}
}

// announce sends a change to those nodes that have not acknowledged it.
func (r *Rights) announce(c *change, nodes []uint64) {
	for _, node := range nodes {
		r.mu.Lock()
		noted := c.noted[node]
		r.mu.Unlock()
		if !noted {
			r.Send(node, encode(kindChange, uint64(c.revision)))
		}
	}
}

func (r *Rights) end(c *change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.changes, c)
}

// resendAfter is how long a node has to answer before the announcement is repeated: it may have been lost.
const resendAfter = 100 * time.Millisecond

// remaining returns how long to wait before checking again; done is true if no node routes by an older view.
func (r *Rights) remaining(c *change, nodes []uint64, began time.Duration) (wait time.Duration, done bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, until, silent := r.Now(), began, 0
	voters := r.Voters()
	for _, voter := range voters {
		if !c.noted[voter] {
			silent++
		}
	}
	if silent > len(voters)/2 { // they could grant the right to each other
		return resendAfter, false
	}
	behind := slices.AppendSeq(slices.Clone(nodes), maps.Keys(c.granted)) // voters may know of a new node before this one does
	behind = slices.DeleteFunc(behind, func(node uint64) bool { return node == anyNode || c.has[node] })
	if len(behind) == 0 {
		return 0, true
	}
	for node, at := range c.granted {
		if !c.has[node] {
			until = max(until, at)
		}
	}
	if until > now {
		return until - now, false
	}
	if !c.looks {
		c.looks = true
		r.Look(c.revision, func() { c.looked.Store(true); c.wake() })
	}
	if !c.looked.Load() || slices.ContainsFunc(behind, r.Asks) { // in this order
		until = max(until, began+Lasts) // it may have asked etcd just before
	}
	return max(until-now, 0), until <= now
}

// answered records a node's answer about a revision, for which several calls of Spread may wait.
func (r *Rights) answered(from uint64, kind byte, revision int64, older []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.changes {
		if c.revision != revision {
			continue
		}
		if kind == kindHas {
			c.has[from] = true
		} else {
			c.note(from, older, r.Now())
		}
		c.wake()
	}
}

// wake makes the Spread that waits for the change check again.
func (c *change) wake() {
	select {
	case c.news <- struct{}{}:
	default:
	}
}
