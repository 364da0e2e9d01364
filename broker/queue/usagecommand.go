package queue

import (
	"slices"

	"github.com/warrenmq/warren/store/format"
)

// Identify says whose the session is: for whom it counts what it does. From format.V3 on.
type Identify struct{ Account Account }

// Meter begins or ends the counting of what is used. From format.V3 on.
type Meter struct{ On bool }

// Charge adds what a node has counted itself to the open hour.
type Charge struct{ Accounts []AccountUsage }

// Filed says that the hours up to one are in the metadata, from a revision on: they need not be kept here.
type Filed struct {
	Hour     int64
	Revision uint64
}

func (c *Identify) apply(s *Set) {
	s.atLeast(format.V3)
	s.session(s.from).payer = &payer{account: c.Account}
}

func (c *Meter) apply(s *Set) {
	s.atLeast(format.V3)
	s.meter.turn(s.now)
	s.meter.on = c.On
}

func (c *Charge) apply(s *Set) {
	if s.meter.on {
		for i := range c.Accounts {
			s.meter.of(c.Accounts[i].Account).Add(&c.Accounts[i].Usage)
		}
	}
}

func (c *Filed) apply(s *Set) {
	s.meter.filed = max(s.meter.filed, c.Revision)
	s.meter.closed = slices.DeleteFunc(slices.Clone(s.meter.closed), func(h HourUsage) bool { return h.Hour <= c.Hour })
}

// atLeast brings the machine to a format that all members know, as who wrote the command has made sure: the leader may not have said so
// yet, and snapshots of the format before would forget what the command says.
func (s *Set) atLeast(needed format.Version) {
	if s.format < needed {
		_ = s.raise(needed) // it refuses only what this program does not know
	}
}
