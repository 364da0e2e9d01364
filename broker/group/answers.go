package group

import (
	"cmp"

	"github.com/warrenmq/warren/broker/queue"
)

// answerCounts remembers how many messages the latest purges and deletions have dropped. The machine keeps no trace of that, and says 0
// when a session repeats its request after a change of leader. Every member sees the first answer. owner: the log's goroutine
type answerCounts struct {
	newer, older map[request]uint64
}

// request identifies a command that is answered.
type request struct {
	session queue.SessionKey
	number  uint32
}

// countsKept is how many counts are remembered at least.
const countsKept = 1024

// complete records the counts in a round's answers, and fills in those of repeated answers.
func (c *answerCounts) complete(effects []queue.Effect) {
	for i := range effects {
		e := &effects[i]
		if e.Kind != queue.Answer || e.Outcome != queue.Done {
			continue
		}
		key := request{e.To, e.Request}
		if e.Ready == 0 {
			e.Ready = cmp.Or(c.newer[key], c.older[key])
			continue
		}
		if c.newer == nil || len(c.newer) >= countsKept {
			c.newer, c.older = map[request]uint64{}, c.newer
		}
		c.newer[key] = e.Ready
	}
}
