package matching

import "github.com/warrenmq/warren/protocol"

// federated is a fanout that holds back messages that have made too many hops, or have been at the downstream broker before. RabbitMQ's
// exchange federation declares one on its upstream broker.
type federated struct {
	all            list
	hopsMax        int64
	cluster, vhost protocol.RawValue // of the downstream broker
}

func newFederated(arguments protocol.RawTable) (Index, *protocol.Error) {
	value, given := arguments.Lookup("x-max-hops")
	hops, isNumber := value.Int()
	switch {
	case !given:
		return nil, protocol.PreconditionFailed("Argument x-max-hops missing")
	case !isNumber:
		return nil, protocol.PreconditionFailed("Argument x-max-hops must be of type long")
	}
	x := &federated{hopsMax: hops}
	x.cluster, _ = arguments.Lookup("x-downstream-name")
	x.vhost, _ = arguments.Lookup("x-downstream-vhost")
	return x, nil
}

func (x *federated) With(b *Binding) Index {
	return &federated{x.all.with(b), x.hopsMax, x.cluster, x.vhost}
}

func (x *federated) Without(b *Binding) Index {
	return &federated{x.all.without(b), x.hopsMax, x.cluster, x.vhost}
}

func (x *federated) ByKey() bool { return false }

func (x *federated) Match(m *Message, visit func(*Target)) {
	value, _ := m.Headers.Lookup("x-received-from")
	way, _ := value.Array()
	hops := int64(0)
	for hop := range way.Each {
		if hops++; hops >= x.hopsMax || x.isDownstream(hop) {
			return
		}
	}
	x.all.each(visit)
}

func (x *federated) isDownstream(hop protocol.RawValue) bool {
	fields, _ := hop.Table()
	cluster, named := fields.Lookup("cluster-name")
	vhost, _ := fields.Lookup("vhost")
	return named && cluster.Equal(x.cluster) && vhost.Equal(x.vhost)
}
