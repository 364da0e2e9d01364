package dispatch

import "github.com/warrenmq/warren/broker/queue"

// Groups count a session's usage for the account that pays for it. Each group is told the account once, before the session's first command.
// A message that goes to several groups is counted only by the first.

// Pays sets the account for the session's usage, which is counted while counts returns true. It must be called before the first batch.
func (d *Door) Pays(account queue.Account, counts func() bool) { d.account, d.counts = account, counts }

// Counting reports whether groups count usage.
func (d *Door) Counting() bool { return d.counts != nil && d.counts() }

// identify sends the session's account to a group, once.
func (d *Door) identify(l *Backend) {
	if !l.identified && d.Counting() {
		l.identified = true
		l.batch.Add(&queue.Identify{Account: d.account})
	}
}
