package management

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/topology"
)

func bindingRoutes() []route {
	return []route{
		api.Get("/queues/{vhost}/{name}/bindings", api.VHostUserIfAny, (*request).listQueueBindings, "The bindings that lead to a queue"),
		api.Get("/bindings", api.AnyUser, api.InVHosts(api.VHostUser, (*request).listBindings), "The bindings"),
		api.Get("/bindings/{vhost}", api.VHostUser, api.InVHosts(api.VHostUser, (*request).listBindings), "The bindings of a vhost"),
		api.Get("/bindings/{vhost}/e/{source}/{kind}/{destination}", api.VHostUserIfAny, api.Of((*request).between, (*request).listBindingsBetween), "The bindings between two ends; kind is q or e"),
		api.Post("/bindings/{vhost}/e/{source}/{kind}/{destination}", api.VHostUser, api.WithBody((*request).bind), "Make a binding"),
		api.Get("/bindings/{vhost}/e/{source}/{kind}/{destination}/{properties}", api.VHostUser, api.Of((*request).binding, (*request).getBinding), "A binding"),
		api.Delete("/bindings/{vhost}/e/{source}/{kind}/{destination}/{properties}", api.VHostUser, api.Of((*request).binding, (*request).unbind), "Delete a binding"),
	}
}

// implicit returns the binding that every queue has: to the default exchange, with the queue's name as its key.
func implicit(q *topology.Queue) *topology.Edge {
	return &topology.Edge{VHost: q.VHost, Destination: q.Name, Key: q.Name}
}

func bindingObject(e *topology.Edge) api.Object {
	kind := "queue"
	if e.ToExchange {
		kind = "exchange"
	}
	return api.Object{
		"source": e.Source, "vhost": e.VHost, "destination": e.Destination, "destination_type": kind,
		"routing_key": e.Key, "arguments": fields.Object(e.Arguments.Decode()), "properties_key": propertiesKey(e),
	}
}

// propertiesKey identifies a binding in a path, among the bindings with the same source and destination.
func propertiesKey(e *topology.Edge) string {
	key := escapeKey(e.Key)
	if len(e.Arguments) == 0 {
		return cmp.Or(key, "~")
	}
	hash := fields.Hash(e.Arguments.Decode().Sorted())
	return key + "~" + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, hash))
}

func escapeKey(key string) string { return strings.ReplaceAll(url.QueryEscape(key), "~", "%7E") }

// isPropertiesKey reports whether propertiesKey could return name.
func isPropertiesKey(name string) bool {
	escaped, hash, _ := strings.Cut(name, "~")
	key, err := url.QueryUnescape(escaped)
	return err == nil && escapeKey(key) == escaped && (name == "~" || name == escaped || len(hash) == base64.RawURLEncoding.EncodedLen(4))
}

func bindingList(edges []*topology.Edge) *api.List {
	return api.NewList(edges, func(*topology.Edge) string { return "" }, func(part []*topology.Edge) []api.Object {
		return api.Each(part, bindingObject)
	})
}

// outgoing returns the bindings whose source is the exchange.
func outgoing(v *topology.VHost, x *topology.Exchange) (list []*topology.Edge) {
	if x.Name == "" {
		for q := range v.Queues {
			list = append(list, implicit(q))
		}
		return list
	}
	return slices.Collect(x.Outgoing)
}

func (q *request) listBindings(vhosts []*topology.VHost) (*api.Answer, error) {
	var all []*topology.Edge
	for _, v := range vhosts {
		for x := range v.Exchanges {
			all = append(all, outgoing(v, x)...)
		}
	}
	return api.OK(bindingList(all))
}

// listBindingsFrom returns an empty list if the exchange does not exist.
func (q *request) listBindingsFrom() (*api.Answer, error) {
	x, err := q.Exchange()
	if err != nil {
		return api.OK([]any{})
	}
	return api.OK(bindingList(outgoing(q.Catalog.VHost(x.VHost), x)))
}

func (q *request) listBindingsTo() (*api.Answer, error) {
	x, err := q.Exchange()
	if err != nil {
		return api.OK([]any{})
	}
	return api.OK(bindingList(slices.Collect(x.Incoming)))
}

func incoming(q *topology.Queue) []*topology.Edge {
	return slices.AppendSeq([]*topology.Edge{implicit(q)}, q.Incoming)
}

func (q *request) listQueueBindings() (*api.Answer, error) {
	one, err := q.Queue()
	if err != nil {
		return api.OK([]any{})
	}
	return api.OK(bindingList(incoming(one)))
}

// between returns the bindings between the source and the destination in the path.
func (q *request) between() ([]*topology.Edge, error) {
	v := q.Catalog.VHost(q.Values["vhost"])
	source, destination := api.ExchangeName(q.Values["source"]), api.ExchangeName(q.Values["destination"])
	var all []*topology.Edge
	switch q.Values["kind"] {
	case "q":
		if one := v.Queue(q.Values["destination"]); one != nil {
			all = incoming(one)
		}
	case "e":
		if x := v.Exchange(destination); x != nil {
			all = slices.Collect(x.Incoming)
		}
	default:
		return nil, api.ErrNotFound
	}
	return slices.DeleteFunc(all, func(e *topology.Edge) bool { return e.Source != source }), nil
}

func (q *request) listBindingsBetween(edges []*topology.Edge) (*api.Answer, error) {
	return api.OK(bindingList(edges))
}

// binding finds the binding of the path.
func (q *request) binding() (*topology.Edge, error) {
	all, err := q.between()
	if err != nil {
		return nil, err
	}
	if i := findBinding(all, q.Values["properties"], q.HTTP.URL.EscapedPath()); i >= 0 {
		return all[i], nil
	}
	return nil, api.ErrNotFound
}

// findBinding returns the index of the binding named by the last segment of path, or -1; decoded is that segment unescaped. A
// properties_key that the client did not escape a second time is accepted too, unless the decoded form could name another binding: a
// DELETE that is repeated would hit that one.
func findBinding(edges []*topology.Edge, decoded, path string) int {
	if i := slices.IndexFunc(edges, func(e *topology.Edge) bool { return propertiesKey(e) == decoded }); i >= 0 || isPropertiesKey(decoded) {
		return i
	}
	return slices.IndexFunc(edges, func(e *topology.Edge) bool { return strings.HasSuffix(path, "/"+propertiesKey(e)) })
}

func (q *request) getBinding(e *topology.Edge) (*api.Answer, error) { return api.OK(bindingObject(e)) }

func (q *request) bind(body api.Object) (*api.Answer, error) {
	if q.Values["kind"] != "q" && q.Values["kind"] != "e" {
		return nil, api.ErrNotFound
	}
	body["source"], body["destination"] = api.ExchangeName(q.Values["source"]), q.Values["destination"]
	body["destination_type"] = "queue"
	if q.Values["kind"] == "e" {
		body["destination_type"], body["destination"] = "exchange", api.ExchangeName(q.Values["destination"])
	}
	e, err := q.makeBinding(q.Values["vhost"], body)
	if err != nil {
		return nil, err
	}
	location := url.PathEscape(q.Values["destination"]) + "/" + url.QueryEscape(propertiesKey(e))
	return &api.Answer{Status: 201, Location: strings.ReplaceAll(location, "%7E", "~"), Body: nil}, nil
}

// makeBinding creates a binding from its JSON description.
func (q *request) makeBinding(vhost string, body api.Object) (*topology.Edge, error) {
	e := &topology.Edge{VHost: vhost, ToExchange: body["destination_type"] == "exchange"}
	var wrong [3]error
	e.Source, wrong[0] = api.Text(body, "source", "")
	e.Destination, wrong[1] = api.Text(body, "destination", "")
	e.Key, wrong[2] = api.Text(body, "routing_key", "")
	if err := cmp.Or(wrong[:]...); err != nil {
		return nil, err
	}
	raw, err := fields.Arguments(body)
	if err != nil {
		return nil, err
	}
	e.Arguments = raw.Canonical()
	return e, q.Act(func(by topology.Actor) error { return q.Editor.Bind(q.Context(), bindingRequest(e), by, nil) })
}

// bindingRequest returns the request for the Editor to create or delete the binding.
func bindingRequest(e *topology.Edge) topology.BindingRequest {
	return topology.BindingRequest{
		VHost: e.VHost, Source: e.Source, ToExchange: e.ToExchange, Destination: e.Destination, Key: e.Key, Arguments: e.Arguments,
	}
}

func (q *request) unbind(e *topology.Edge) (*api.Answer, error) {
	w := bindingRequest(e)
	if err := q.Editor.CatchUp(q.Context()); err != nil {
		return nil, err
	}
	if err := q.Editor.WaitUntilRouted(q.Context(), q.Editor.Catalog().Passing(w)); err != nil {
		return nil, err
	}
	return api.Done(q.Act(func(by topology.Actor) error { return q.Editor.Unbind(q.Context(), w, by, nil) }))
}
