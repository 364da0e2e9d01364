package dispatch

import "github.com/warrenmq/warren/broker/queue"

// Groups count what a session does for whoever pays for it. Each is told once who that is, in front of what it gets first, and of a message
// that goes to several only the first is to count it.

// Pays says for whom it counts what the session does, as long as counts tells that anything is counted. It comes before the first batch.
func (d *Door) Pays(account queue.Account, counts func() bool) { d.account, d.counts = account, counts }

// Counting reports whether groups count.
func (d *Door) Counting() bool { return d.counts != nil && d.counts() }

// identify tells a group who pays.
func (d *Door) identify(l *Backend) {
	if !l.identified && d.Counting() {
		l.identified = true
		l.batch.Add(&queue.Identify{Account: d.account})
	}
}
