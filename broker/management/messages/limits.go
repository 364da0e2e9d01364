package messages

import (
	"errors"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
)

// An import passes no connection, which is where limits are kept to. So it looks at those of sizes and of what is stored itself.

// withinLimits tells which limit of the user, the vhost or the queue forbids a message. The vhost is there, and so is its queue or exchange.
// An operator, who restores, has none.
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
		sizes = sizes.With(limitedBehind(v, m)...)
	} else {
		sizes = sizes.With(v.Queue(m.Queue))
	}
	if refusal := sizes.Refuse(uint64(len(m.Body)), m.Props); refusal != nil {
		return errors.New(refusal.Text)
	}
	return nil
}

// limitedBehind returns the queues with limits that a message will go to when its exchange lets it go.
func limitedBehind(v *topology.VHost, m *jsonline.Message) []*topology.Queue {
	if !v.Paces() {
		return nil
	}
	want := routing.NewMessage(string(m.RoutingKey), m.Props)
	want.More = append(routing.Keys(m.RoutingKey, m.Props, "CC")[1:], m.HiddenKeys()...)
	want.Through, want.Due = true, true
	return routing.Find(v, v.Exchange(m.Queue), want).Paced
}
