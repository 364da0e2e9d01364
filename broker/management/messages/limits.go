package messages

import (
	"fmt"
	"time"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// An import passes no connection, which is where limits are kept to. So it looks at those of sizes and of what is stored itself.

// limited is somebody who may have limits.
type limited struct {
	who   limits.Key
	limit func(name string) (int64, bool)
}

// withinLimits tells which limit of the user, the vhost or the queue forbids a message. The vhost is there. An operator, who restores, has none.
func (in *messageImport) withinLimits(m *jsonline.Message) error {
	if in.Principal.IsOperator() {
		return nil
	}
	v := in.Catalog.VHost(m.VHost)
	all := []limited{{limits.Key{Of: limits.OfVHost, Name: v.Name}, v.Limit}}
	if u := in.Catalog.User(in.Principal.Name()); u != nil {
		all = append(all, limited{limits.Key{Of: limits.OfUser, Name: u.Name}, u.Limit})
	}
	for _, l := range all {
		if err := in.hasRoom(l.who); err != nil {
			return err
		}
	}
	if one := v.Queue(m.Queue); one != nil && !m.Held {
		all = append(all, limited{limits.Key{Of: limits.OfQueue, Name: one.Name, In: v.Name}, one.Limit})
	}
	for what, size := range sizesOf(m) {
		name := topology.Size(what).String()
		for _, l := range all {
			if most, has := l.limit(name); has && size > most {
				return fmt.Errorf("%d is more than %s (%d) of %s", size, name, most, l.who.Whose())
			}
		}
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

// sizesOf measures what limits bound of a message.
func sizesOf(m *jsonline.Message) (sizes [topology.Sizes]int64) {
	headers, _ := protocol.Properties(m.Props).Headers()
	for range headers.Each {
		sizes[topology.HeaderCount]++
	}
	sizes[topology.MessageSize], sizes[topology.HeadersSize] = int64(len(m.Body)), int64(len(headers))
	return sizes
}
