// Package usage does the accounting: what users have used of vhosts, by the hour.
//
//  1. Queue machines count what passes through durable queues (queue.Usage).
//  2. What only one node knows goes to a Tally, which is flushed to such a machine every few seconds.
//  3. Ledger.File writes a finished hour to the metadata, and the machine drops it.
//  4. Sum builds rows from both.
package usage

import (
	"github.com/warrenmq/warren/broker/queue"
)

// GroupUsage is the usage that a group has not yet filed in the metadata, as reported by its leader.
type GroupUsage struct {
	Group uint64            `json:"group"`
	Hours []queue.HourUsage `json:"hours"`
	Filed int64             `json:"filed"` // the metadata revision that has all earlier hours
	Entry uint64            `json:"entry"` // the newest log entry that is counted
}
