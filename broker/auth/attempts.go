package auth

import "sync/atomic"

// Attempts counts the logins over one protocol, which has RabbitMQ's name.
type Attempts struct {
	Protocol          string
	Succeeded, Failed uint64
}

// attempts counts the logins over one protocol.
type attempts struct{ succeeded, failed atomic.Uint64 }

func (t *attempts) note(err error) {
	if err == nil {
		t.succeeded.Add(1)
	} else {
		t.failed.Add(1)
	}
}

// Attempts returns the login counts since the start or the last ForgetAttempts. Protocols without attempts are omitted.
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

// ForgetAttempts resets the login counts.
func (a *Authority) ForgetAttempts() {
	for _, t := range []*attempts{&a.overAMQP, &a.overWeb} {
		t.succeeded.Store(0)
		t.failed.Store(0)
	}
}
