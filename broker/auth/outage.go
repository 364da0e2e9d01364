package auth

import (
	"errors"
	"fmt"
	"time"
)

// outageTime is how long a back end's failure is reported. A later answer does not end that: it may come from a cache, or another back end.
const outageTime = time.Minute

// outage is a request that a back end has not answered.
type outage struct {
	at  time.Time
	err error
}

// unanswered reports whether err is neither a grant nor a denial, and records it for Outage if so.
func (a *Authority) unanswered(err error) bool {
	if err == nil || errors.Is(err, ErrRefused) {
		return false
	}
	a.outage.Store(&outage{time.Now(), err})
	return true
}

// Outage returns the last failure of a back end within the past minute, or nil.
func (a *Authority) Outage() error {
	last := a.outage.Load()
	if last == nil || time.Since(last.at) > outageTime {
		return nil
	}
	return fmt.Errorf("%v ago: %.*s", time.Since(last.at).Round(time.Second), reasonMax, last.err.Error())
}
