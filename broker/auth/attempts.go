package auth

import "sync/atomic"

// Attempts is how often clients have tried to log in by a protocol, in RabbitMQ's name for it.
type Attempts struct {
	Protocol          string
	Succeeded, Failed uint64
}

// attempts counts logins by a protocol.
type attempts struct{ succeeded, failed atomic.Uint64 }

func (t *attempts) note(err error) {
	if err == nil {
		t.succeeded.Add(1)
	} else {
		t.failed.Add(1)
	}
}

// Attempts returns the logins since the start, or since they were forgotten. Protocols by which nobody has tried are left out.
func (a *Authority) Attempts() (list []Attempts) {
	for _, one := range []struct {
		protocol string
		*attempts
	}{{"amqp091", &a.overAMQP}, {"http", &a.overWeb}} {
		t := Attempts{one.protocol, one.succeeded.Load(), one.failed.Load()}
		if t.Succeeded+t.Failed > 0 {
			list = append(list, t)
		}
	}
	return list
}

// ForgetAttempts begins to count anew.
func (a *Authority) ForgetAttempts() {
	for _, t := range []*attempts{&a.overAMQP, &a.overWeb} {
		t.succeeded.Store(0)
		t.failed.Store(0)
	}
}
