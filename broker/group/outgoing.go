package group

import "github.com/warrenmq/warren/broker/queue"

// outgoing gathers the events of one round for each session.
type outgoing struct {
	list   []*parcel
	byTo   map[queue.SessionKey]*parcel
	last   *parcel
	sorted []Parcel // memory for send
	remote int      // bytes for sessions of other nodes
}

// remoteMost is how many bytes go to other nodes in one round. Whether their connections have capacity is known only between rounds.
const remoteMost = 8 << 20

type parcel struct {
	to     queue.SessionKey
	events []Event
	bytes  int  // that the events carry
	mixed  bool // not all of them are deliveries
	asked  bool // room has been queried in this round
	room   bool
	remote bool // the session is on another node; set together with room
}

// parcelsKept is how many parcels keep their memory from round to round.
const parcelsKept = 1024

func (o *outgoing) add(e Event) {
	if o.last == nil || o.last.to != e.To {
		o.last = o.parcel(e.To)
	}
	o.last.events = append(GrowEvents(o.last.events, 1), e)
	o.last.bytes += len(e.Data)
	if o.last.remote {
		o.remote += len(e.Data)
	}
	o.last.mixed = o.last.mixed || e.Kind != queue.Deliver
}

func (o *outgoing) parcel(to queue.SessionKey) *parcel {
	if o.byTo == nil {
		o.byTo = map[queue.SessionKey]*parcel{}
	}
	if p := o.byTo[to]; p != nil {
		return p
	}
	var p *parcel
	if n := len(o.list); n < cap(o.list) {
		o.list = o.list[:n+1]
		p = o.list[n]
	} else {
		o.list = append(o.list, nil)
	}
	if p == nil {
		p = &parcel{}
		o.list[len(o.list)-1] = p
	}
	*p = parcel{to: to, events: p.events[:0]}
	o.byTo[to] = p
	return p
}

// send posts every parcel. Deliveries go first: as in RabbitMQ, a client that consumes its own message has it by the time it is confirmed.
func (o *outgoing) send(x *Inboxes) {
	o.sorted = o.sorted[:0]
	for _, mixed := range [...]bool{false, true} {
		for _, p := range o.list {
			if p.mixed == mixed && len(p.events) > 0 {
				o.sorted = append(o.sorted, Parcel{p.to, p.events})
			}
		}
	}
	x.post(o.sorted)
	clear(o.sorted)
	for _, p := range o.list {
		p.events = EmptyEvents(p.events)
		delete(o.byTo, p.to)
	}
	o.last, o.remote = nil, 0
	if len(o.list) > parcelsKept {
		o.list, o.sorted = nil, nil
		return
	}
	o.list = o.list[:0]
}

// room reports whether a session may be sent more in this round.
func (o *outgoing) room(to queue.SessionKey, g *Group) bool {
	return o.acceptsDeliveries(to, g) && o.last.bytes < g.inboxes.roundBytes() && (!o.last.remote || o.remote < remoteMost)
}

// acceptsDeliveries reports whether a session has any capacity. If not, the session will wake the group.
func (o *outgoing) acceptsDeliveries(to queue.SessionKey, g *Group) bool {
	if o.last == nil || o.last.to != to {
		o.last = o.parcel(to)
	}
	p := o.last
	if !p.asked {
		p.asked = true
		p.room, p.remote = g.inboxes.room(to, g)
	}
	return p.room
}
