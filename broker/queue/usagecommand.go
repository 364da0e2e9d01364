package queue

import "slices"

// Identify sets the account to which the session's usage is attributed. From format.V3 on.
type Identify struct{ Account Account }

// Meter switches the counting of usage on or off. From format.V3 on.
type Meter struct{ On bool }

// Charge adds what a node has counted itself to the open hour.
type Charge struct{ Accounts []AccountUsage }

// Filed reports that the hours up to Hour are stored in the metadata as of Revision, so the machine can drop them.
type Filed struct {
	Hour     int64
	Revision uint64
}

func (c *Identify) apply(s *Set) {
	s.session(s.from).payer = &payer{account: c.Account}
}

func (c *Meter) apply(s *Set) {
	s.meter.turn(s.logTime())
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
