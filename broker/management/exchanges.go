package management

import (
	"fmt"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/management/queues"
	"github.com/warrenmq/warren/broker/topology"
)

func exchangeRoutes() []route {
	return []route{
		api.Get("/exchanges", api.AnyUser, api.InVHosts(api.VHostUser, (*request).listExchanges), "The exchanges"),
		api.Get("/exchanges/{vhost}", api.VHostUser, api.InVHosts(api.VHostUser, (*request).listExchanges), "The exchanges of a vhost"),
		api.Get("/exchanges/{vhost}/{name}", api.VHostUser, api.Of((*request).Exchange, (*request).getExchange), "An exchange; the default exchange is amq.default"),
		api.Put("/exchanges/{vhost}/{name}", api.VHostUser, api.WithBody((*request).putExchange), "Declare an exchange"),
		api.Delete("/exchanges/{vhost}/{name}", api.VHostUser, api.Of((*request).Exchange, (*request).deleteExchange), "Delete an exchange; if-unused=true is a condition"),
		api.Get("/exchanges/{vhost}/{name}/bindings/source", api.VHostUserIfAny, (*request).listBindingsFrom, "The bindings that begin at an exchange"),
		api.Get("/exchanges/{vhost}/{name}/bindings/destination", api.VHostUserIfAny, (*request).listBindingsTo, "The bindings that lead to an exchange"),
	}
}

func (q *request) listExchanges(vhosts []*topology.VHost) (*api.Answer, error) {
	var all []*topology.Exchange
	for _, v := range vhosts {
		all = slices.AppendSeq(all, v.Exchanges)
	}
	name := func(x *topology.Exchange) string { return x.Name }
	return api.OK(api.NewList(all, name, q.exchangeObjects).Pages())
}

// exchangeObjects describes exchanges. Delayed-message exchanges include the number of messages they hold.
func (q *request) exchangeObjects(list []*topology.Exchange) []api.Object {
	var behind []*topology.Queue
	for _, x := range list {
		if x.Type == delayedType && x.Memory != nil {
			behind = append(behind, x.Memory)
		}
	}
	var held map[uint64]float64
	q.Await(func() { held = q.queues.Delayed(q.Context(), behind) })
	out := api.Each(list, exchangeObject)
	for i, x := range list {
		if x.Type == delayedType && x.Memory != nil {
			out[i][queues.DelayedField] = int64(held[x.Memory.ID])
		}
	}
	if !q.Asked("disable_stats") {
		q.history.AddExchanges(q.Request, out, list)
	}
	return out
}

// delayedType is the type of exchanges that delay messages.
const delayedType = "x-delayed-message"

func exchangeObject(x *topology.Exchange) api.Object {
	o := api.Object{
		"name": x.Name, "vhost": x.VHost, "type": x.Type, "durable": x.Durable, "auto_delete": x.AutoDelete,
		"internal": x.Internal, "arguments": fields.Object(x.Table), "user_who_performed_action": x.User,
	}
	if x.Policy != nil {
		o["policy"] = x.Policy.Name
	}
	return o
}

func (q *request) getExchange(x *topology.Exchange) (*api.Answer, error) {
	o := q.exchangeObjects([]*topology.Exchange{x})[0]
	o["incoming"], o["outgoing"] = []any{}, []any{}
	return api.OK(o)
}

func (q *request) putExchange(body api.Object) (*api.Answer, error) {
	return api.Created(q.declareExchange(q.Values["vhost"], api.ExchangeName(q.Values["name"]), body))
}

// declareExchange declares an exchange from its JSON description.
func (q *request) declareExchange(vhost, name string, body api.Object) (created bool, err error) {
	d := topology.ExchangeDeclaration{VHost: vhost, Name: name}
	if d.Type, err = api.Text(body, "type", "direct"); err != nil {
		return false, api.BadRequest(fmt.Sprintf("invalid exchange type '%s'", api.Shown(body["type"])))
	}
	for key, into := range map[string]*bool{"durable": &d.Durable, "auto_delete": &d.AutoDelete, "internal": &d.Internal} {
		if *into, err = api.Flag(body, key); err != nil {
			return false, err
		}
	}
	if d.Arguments, err = fields.Arguments(body); err != nil {
		return false, err
	}
	created = q.Catalog.VHost(vhost).Exchange(topology.CleanName(name)) == nil
	return created, q.Act(func(by topology.Actor) error { return q.Editor.DeclareExchange(q.Context(), d, by, nil) })
}

func (q *request) deleteExchange(x *topology.Exchange) (*api.Answer, error) {
	ifUnused := q.Condition("if-unused")
	if err := q.Editor.CatchUp(q.Context()); err != nil {
		return nil, err
	}
	if err := q.Editor.WaitUntilRouted(q.Context(), q.Editor.Catalog().PassingExchange(x.VHost, x.Name, ifUnused)); err != nil {
		return nil, err
	}
	return api.Done(q.Act(func(by topology.Actor) error {
		return q.Editor.DeleteExchange(q.Context(), x.VHost, x.Name, ifUnused, by, nil)
	}))
}
