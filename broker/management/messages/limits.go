package messages

import (
	"errors"

	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
)

// Limits are normally enforced by connections. An import uses none, so it checks the size limits and the storage quotas itself.

// withinLimits returns an error if a limit of the user, the vhost or the queue forbids a message. The vhost and the queue or exchange must
// exist. The local operator is exempt, in order to restore data.
func (in *messageImport) withinLimits(m *jsonline.Message) error {
	if in.Principal.IsOperator() {
		return nil
	}
	user := in.Principal.Name()
	if err := in.Registry.Rates.UsedUp(in.Catalog, user, m.VHost); err != nil {
		return err
	}
	sizes := limits.SizesOf(in.Catalog, user, m.VHost)
	if v := in.Catalog.VHost(m.VHost); m.Held {
		sizes = sizes.With(limitedTargets(v, m)...)
	} else {
		sizes = sizes.With(v.Queue(m.Queue))
	}
	if refusal := sizes.Refuse(uint64(len(m.Body)), m.Props); refusal != nil {
		return errors.New(refusal.Text)
	}
	return nil
}

// limitedTargets returns the queues with limits that a message will be routed to when its exchange releases it.
func limitedTargets(v *topology.VHost, m *jsonline.Message) []*topology.Queue {
	if !v.Paces() {
		return nil
	}
	want := routing.NewMessage(string(m.RoutingKey), m.Props)
	want.More = forward.MoreKeys(&m.Message)
	want.Through, want.Due = true, true
	return routing.Find(v, v.Exchange(m.Queue), want).Paced
}
