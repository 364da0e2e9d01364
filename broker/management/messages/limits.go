package messages

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
)

// An import passes no connection, which is where limits are kept to. So it looks at those of sizes and of what is stored itself.

// withinLimits tells which limit of the user, the vhost or the queue forbids a message. The vhost is there. An operator, who restores, has none.
func (in *messageImport) withinLimits(m *jsonline.Message) error {
	if in.Principal.IsOperator() {
		return nil
	}
	user := in.Principal.Name()
	if err := cmp.Or(in.hasRoom(limits.Key{Of: limits.OfVHost, Name: m.VHost}), in.hasRoom(limits.Key{Of: limits.OfUser, Name: user})); err != nil {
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

// hasRoom tells which quota of a user or a vhost is used up.
func (in *messageImport) hasRoom(of limits.Key) error {
	for _, of.What = range []topology.Rate{topology.StoredMessages, topology.StoredBytes} {
		if quota := in.Registry.Rates.Of(in.Catalog, of); quota != nil && quota.Owed().Rest(time.Now()) > 0 {
			return fmt.Errorf("%s is reached", quota.With(quota.Limit()))
		}
	}
	return nil
}
