package auth

import (
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Act runs a topology.Editor operation as the user. The Editor must not wait for a back end, because other changes wait for the Editor.
// When it needs an answer that is not known yet, do fails, the back end is asked, and do is called again.
func (p Principal) Act(do func(by topology.Actor) error) error {
	if p.operator || p.InCatalog() || p.rights.may.Load().AtOnce {
		return do(p)
	}
	a := deferringActor{Principal: p, known: map[Question]*protocol.Error{}}
	for {
		a.ask = nil
		err := do(&a)
		if a.ask == nil {
			return err
		}
		a.ask()
	}
}

// deferringActor is an Actor that answers from known results and records the first question it cannot answer.
type deferringActor struct {
	Principal
	known map[Question]*protocol.Error
	ask   func()
}

func (a *deferringActor) answer(q Question, ask func() *protocol.Error) *protocol.Error {
	refusal, known := a.known[q]
	if !known && a.ask == nil {
		a.ask = func() { a.known[q] = ask() }
	}
	if !known {
		return protocol.AccessRefused("not known yet") // never surfaces: Act retries
	}
	return refusal
}

// Authorize implements topology.Actor.
func (a *deferringActor) Authorize(c *topology.Catalog, vhost string, o topology.Operation, kind, name string) *protocol.Error {
	return a.answer(Question{VHost: vhost, Resource: kind, Name: name, Permission: o.String()}, func() *protocol.Error {
		return a.Principal.Authorize(c, vhost, o, kind, name)
	})
}

// AuthorizeTopic implements topology.Actor.
func (a *deferringActor) AuthorizeTopic(c *topology.Catalog, vhost string, o topology.Operation, exchange, key string) *protocol.Error {
	return a.answer(Question{VHost: vhost, Resource: "topic", Name: exchange, Permission: o.String(), RoutingKey: key}, func() *protocol.Error {
		return a.Principal.AuthorizeTopic(c, vhost, o, exchange, key)
	})
}
