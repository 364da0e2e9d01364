package queue

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/store/oplog"
)

// batchSteps is a batch before it is encoded: commands and bursts.
type batchSteps struct {
	from  SessionKey
	seq   uint64
	steps []any
}

// encode gives the batch as a log gets it.
func (b batchSteps) encode() oplog.Batch {
	var batch Batch
	for _, step := range b.steps {
		p, ok := step.(*burst)
		if !ok {
			batch.Add(step.(Command))
			continue
		}
		batch.close() // bursts that could share a command are two here
		batch.CountElsewhere(p.elsewhere)
		batch.Share(p.shared)
		number := p.number
		for i := range p.messages {
			if p.early {
				batch.PublishEarly(p.channel, p.targets, &p.messages[i])
				continue
			}
			batch.Publish(p.channel, number, p.targets, &p.messages[i])
			if number != 0 {
				number++
			}
		}
		batch.close()
	}
	return batchOf(b.from, b.seq, &batch)
}

// String shows the batch in the report of a failure.
func (b batchSteps) String() string {
	var out strings.Builder
	fmt.Fprintf(&out, "batch %d of %v:", b.seq, b.from)
	for _, step := range b.steps {
		p, ok := step.(*burst)
		if !ok {
			fmt.Fprintf(&out, "\n  %T%+v", step, step)
			continue
		}
		fmt.Fprintf(&out, "\n  publish ch%d %d to %v:", p.channel, p.number, p.targets)
		for i := range p.messages {
			m := &p.messages[i]
			fmt.Fprintf(&out, " %s(%d+%d p%d f%b e%d %s d%d s%d.%d %s)", m.RoutingKey, len(m.Body), len(m.Props), m.Priority, m.Flags, m.Expiration, m.Dedup, m.Delay, m.Producer, m.Sequence, m.Filter)
		}
	}
	out.WriteString("\n")
	return out.String()
}
