package attach

import "github.com/warrenmq/warren/broker/dispatch"

// DefaultBacklog is the default limit on the bytes that wait for one group on a node.
const DefaultBacklog = 64 << 20

// pendingCost is what a batch counts for in addition to its bytes. It limits the number of tiny batches.
const pendingCost = 256

// backlog is the bytes on this node that wait for a group or are in flight to it. Half of the limit is shared among the sessions that have
// something pending. A session that has used up its share stops reading, and while the half is used up all sessions do. The other half
// takes the overshoot: the last batch of each session, and senders that cannot wait. Beyond the limit, further messages are rejected while
// there is no leader.
type backlog struct {
	limit     int
	bytes     int
	senders   int  // sessions with pending bytes
	unbounded bool // no session is to wait
	share     int  // of a session
}

func (l *backlog) init(limit int) {
	l.limit = limit
	l.divide()
}

func (l *backlog) divide() {
	switch {
	case l.unbounded:
		l.share = dispatch.Unbounded
	case l.bytes > l.limit/2:
		l.share = 0
	default:
		l.share = min(dispatch.Window, l.limit/2/max(l.senders, 1))
	}
}

// setUnbounded switches backpressure on sessions off, or on again.
func (l *backlog) setUnbounded(unbounded bool) {
	l.unbounded = unbounded
	l.divide()
}

func (l *backlog) full() bool { return l.bytes >= l.limit }

// note adds to a session's pending bytes; bytes may be negative.
func (l *backlog) note(of *session, bytes int) {
	before := of.waiting > 0
	of.waiting += bytes
	l.bytes += bytes
	switch after := of.waiting > 0; {
	case after && !before:
		l.senders++
	case before && !after:
		l.senders--
	}
	l.divide()
}
