package messages

import (
	"errors"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
)

// An import passes no connection, which is where limits are kept to. So it looks at those of sizes and of what is stored itself.

// withinLimits tells which limit of the user, the vhost or the queue forbids a message. The vhost is there. An operator, who restores, has none.
func (in *messageImport) withinLimits(m *jsonline.Message) error {
	if in.Principal.IsOperator() {
		return nil
	}
	user := in.Principal.Name()
	if err := in.Registry.Rates.UsedUp(in.Catalog, user, m.VHost); err != nil {
		return err
	}
	sizes := limits.SizesOf(in.Catalog, user, m.VHost)
	if one := in.Catalog.VHost(m.VHost).Queue(m.Queue); one != nil && !m.Held {
		sizes = sizes.With(one)
	}
	if refusal := sizes.Refuse(uint64(len(m.Body)), m.Props); refusal != nil {
		return errors.New(refusal.Text)
	}
	return nil
}
