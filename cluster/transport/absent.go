package transport

import (
	"errors"
	"time"
)

// absentPause is the retry interval for an absent peer. There are retries at all because two nodes may take each other for absent.
const absentPause = 10 * time.Second

// errAbsent ends an attempt to connect whose time was spent in that pause.
var errAbsent = errors.New("transport: the peer was absent")

// Absent sets whether a peer has probably left for good. Its open lanes stay. Failed ones are retried rarely, and without a warning, until
// it connects to this node or is no longer absent.
func (t *Transport) Absent(node uint64, absent bool) {
	p, err := t.peer(node)
	if err != nil || p.absent.Swap(absent) == absent {
		return
	}
	if absent {
		p.returns.CompareAndSwap(nil, new(make(chan struct{})))
	} else {
		p.skipPause()
	}
}

// awaitReturn pauses if the peer is absent, and reports whether it was.
func (p *peer) awaitReturn() bool {
	returns := p.returns.Load()
	if returns == nil {
		return false
	}
	select {
	case <-*returns:
	case <-time.After(absentPause):
	case <-p.ctx.Done():
	}
	return true
}
