package management

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/topology"
)

func definitionRoutes() []route {
	return []route{
		api.Get("/definitions", api.Administrator, (*request).exportAll, "All metadata, as a file that can be imported"),
		api.Post("/definitions", api.Administrator, (*request).importAll, "Import metadata: nothing is deleted"),
		api.Get("/all-configuration", api.Administrator, (*request).exportAll, "The old name of /definitions"),
		api.Post("/all-configuration", api.Administrator, (*request).importAll, "The old name of /definitions"),
		api.Get("/definitions/{vhost}", api.Administrator, (*request).exportVHost, "The metadata of a vhost"),
		api.Post("/definitions/{vhost}", api.Administrator, (*request).importVHost, "Import metadata into a vhost"),
	}
}

func (s *Server) definitionsHead(format, explanation string) api.Object {
	return api.Object{
		"rabbit_version": s.Version, "rabbitmq_version": s.Version, "product_name": s.Product, "product_version": s.Version,
		"rabbitmq_definition_format": format, "explanation": explanation,
	}
}

func (q *request) exportAll() (*api.Answer, error) {
	s := q.Server
	name := q.Catalog.ClusterName(s.Cluster)
	o := s.definitionsHead("cluster", fmt.Sprintf("Definitions of cluster '%s'", name))
	o["original_cluster_name"] = name
	e := exported{}
	for u := range q.Catalog.Users {
		o := userObject(u)
		o["limits"] = knownLimits(u.Limits, true)
		e.add("users", o)
		if own := knownLimits(u.Limits, false); len(own) > 0 {
			e.add(ownUserLimits, api.Object{"user": u.Name, "limits": own})
		}
	}
	for p := range q.Catalog.Globals {
		if p.Name != topology.ClusterID && p.Name != topology.ImportedMark {
			e.add("global_parameters", globalObject(p))
		}
	}
	for v := range q.Catalog.VHosts {
		e.add("vhosts", q.vhostDefinition(v))
		e.add("permissions", permissionsOf(v, nil)...)
		e.topicPermissions(v)
		e.contents(v, true)
	}
	e.into(o, "users", "vhosts", "permissions", "topic_permissions", "parameters", "global_parameters", "policies", "queues", "exchanges", "bindings")
	return &api.Answer{Status: 200, Body: o, Download: q.download()}, nil
}

// download returns the file name under which a browser should save the response, if the request specifies one.
func (q *request) download() string {
	name := q.HTTP.URL.Query().Get("download")
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == '"' || r == ';' || r > '~' {
			return '_'
		}
		return r
	}, name)
}

func (q *request) vhostDefinition(v *topology.VHost) api.Object {
	o := api.Object{"name": v.Name, "metadata": q.metadata(v), "limits": limitsOf(v)}
	if v.Encrypted() || q.Editor.Encryption.Always {
		o["encrypted"] = v.Encrypted()
	}
	return o
}

// limitsOf returns those limits of a vhost that RabbitMQ also supports, or an empty object.
func limitsOf(v *topology.VHost) map[string]int64 { return knownLimits(v.Limits, true) }

// metadata returns the "metadata" object of a vhost's definition.
func (q *request) metadata(v *topology.VHost) api.Object {
	o := q.vhostObject(v)
	inner, _ := o["metadata"].(api.Object)
	if v.Tracing {
		inner["tracing"] = true
	}
	if v.Protected {
		inner["protected_from_deletion"] = true
	}
	return inner
}

func (q *request) exportVHost() (*api.Answer, error) {
	v := q.Catalog.VHost(q.Values["vhost"])
	if v == nil {
		return nil, api.BadRequest("vhost_not_found")
	}
	o := q.definitionsHead("single_virtual_host", fmt.Sprintf("Definitions of virtual host '%s'", v.Name))
	o["original_vhost_name"], o["metadata"], o["description"] = v.Name, q.metadata(v), v.Description
	o["limits"] = limitsOf(v)
	e := exported{}
	e.contents(v, false)
	e.into(o, "parameters", "policies", "queues", "exchanges", "bindings")
	return &api.Answer{Status: 200, Body: o, Download: q.download()}, nil
}

// exported holds lists of definitions, by list name.
type exported map[string][]api.Object

func (e exported) add(list string, o ...api.Object) { e[list] = append(e[list], o...) }

// into copies the lists into o. Empty lists are included, except for the Warren-specific ones.
func (e exported) into(o api.Object, lists ...string) {
	for _, name := range []string{ownUserLimits, ownVHostLimits, ownPolicies, ownTopicPermissions} {
		if len(e[name]) > 0 {
			o[name] = e[name]
		}
	}
	for _, name := range lists {
		o[name] = notNil(e[name])
	}
}

// topicPermissions adds the topic permissions of a vhost. Those whose exchange was deleted go into Warren's own list, because RabbitMQ
// would reject the file.
func (e exported) topicPermissions(v *topology.VHost) {
	for _, o := range topicPermissionsOf(v, nil) {
		list := "topic_permissions"
		if name, _ := o["exchange"].(string); v.Exchange(name) == nil {
			list = ownTopicPermissions
		}
		e.add(list, o)
	}
}

// contents adds the contents of a vhost. If whole is set, each object includes the vhost's name.
func (e exported) contents(v *topology.VHost, whole bool) {
	add := func(list string, o api.Object) {
		if !whole {
			delete(o, "vhost")
		}
		e.add(list, o)
	}
	if known := limitsOf(v); len(known) > 0 {
		add("parameters", parameterObject(v.Name, topology.ComponentLimits, limitsName, known))
	}
	for p := range v.Parameters {
		add("parameters", parameterObject(v.Name, p.Component, p.Name, json.RawMessage(p.Value)))
	}
	for _, p := range append(policiesOf(v, true), policiesOf(v, false)...) {
		addPolicy(p, add)
	}
	if own := knownLimits(v.Limits, false); len(own) > 0 {
		add(ownVHostLimits, api.Object{"vhost": v.Name, "limits": own})
	}
	for q := range v.Queues {
		if !q.Exclusive {
			add("queues", api.Object{
				"name": q.Name, "vhost": q.VHost, "type": q.Type, "durable": q.Durable, "auto_delete": q.AutoDelete,
				"arguments": fields.Object(q.Table),
			})
		}
	}
	for x := range v.Exchanges {
		if x.Name != "" && !strings.HasPrefix(x.Name, "amq.") {
			o := api.Object{
				"name": x.Name, "vhost": x.VHost, "type": x.Type, "durable": x.Durable, "auto_delete": x.AutoDelete,
				"arguments": fields.Object(x.Table),
			}
			if x.Internal { // RabbitMQ omits these, and then cannot import the bindings it exported
				o["internal"] = true
			}
			add("exchanges", o)
		}
		for b := range x.Outgoing {
			if q := v.Queue(b.Destination); b.ToExchange || q != nil && !q.Exclusive {
				o := bindingObject(b)
				delete(o, "properties_key")
				add("bindings", o)
			}
		}
	}
}

// definitions is a definitions file: its lists and its raw bytes.
type definitions struct {
	lists map[string]json.RawMessage
	file  []byte
}

// objects returns the named list of the file. A missing list is empty.
func (d definitions) objects(name string) ([]api.Object, error) {
	raw, given := d.lists[name]
	if !given {
		return nil, nil
	}
	value, err := api.Decode(raw)
	if err != nil {
		return nil, errUnreadable
	}
	if value == nil {
		return nil, nil
	}
	elements, isList := value.([]any)
	if !isList {
		return nil, api.BadRequest(name + " should be a list, at " + placeOf(d.file, name, -1))
	}
	list := make([]api.Object, len(elements))
	for i, element := range elements {
		o, isObject := element.(api.Object)
		if !isObject {
			return nil, withLocation(api.BadRequest(name+" should be a list of objects"), d, name, i)
		}
		list[i] = o
	}
	return list, nil
}

var errUnreadable = api.BadRequest("failed_to_parse_json")

// Definitions must also be importable by RabbitMQ, which rejects unknown limits and settings but ignores unknown lists. Warren-specific
// items therefore go into separate lists.
const (
	ownUserLimits       = "warren_user_limits"
	ownVHostLimits      = "warren_vhost_limits"
	ownPolicies         = "warren_policies"
	ownTopicPermissions = "warren_topic_permissions"
)

// knownLimits returns the limits that RabbitMQ also supports, or, if known is false, the others.
func knownLimits(limits map[string]int64, known bool) map[string]int64 {
	some := map[string]int64{}
	for name, n := range limits {
		if topology.IsOwnLimit(name) != known {
			some[name] = n
		}
	}
	return some
}

// addPolicy adds a policy with the settings that RabbitMQ supports. If it has other settings, the complete policy is also added to Warren's own list.
func addPolicy(p *topology.Policy, add func(list string, o api.Object)) {
	known := api.Object{}
	for name, value := range p.Values() {
		if !topology.IsOwnSetting(name) {
			known[name] = value
		}
	}
	if len(known) < len(p.Values()) {
		o := policyObject(p)
		o["operator"] = p.Operator
		add(ownPolicies, o)
	}
	if len(known) == 0 {
		return
	}
	value := policyValue(p)
	if len(known) < len(p.Values()) {
		value["definition"] = known
	}
	if p.Operator {
		add("parameters", parameterObject(p.VHost, topology.ComponentOperator, p.Name, value))
		return
	}
	value["vhost"], value["name"] = p.VHost, p.Name
	add("policies", value)
}

func (q *request) importOwnTopicPermission(_ api.Object, w []string) error {
	return q.Editor.RestoreTopicPermission(q.Context(), w[0], w[1], w[2], w[3], w[4])
}

// importUserLimits skips protected users, as importUser does.
func (q *importing) importUserLimits(o api.Object, w []string) error {
	if q.protectsIn(q.before, w[0]) {
		q.Logger.Warn().Str("user", w[0]).Msg("a user of the definitions has the tag protected here, and keeps its limits")
		return nil
	}
	limits, err := readLimits(o)
	if err != nil || len(limits) == 0 {
		return err
	}
	return q.Editor.SetUserLimits(q.Context(), w[0], limits)
}

func (q *request) importVHostLimits(o api.Object, w []string) error {
	limits, isObject := o["limits"].(api.Object)
	if !isObject {
		return api.BadRequest("limits should be an object")
	}
	for limit, value := range limits {
		if err := q.Editor.SetVHostLimit(q.Context(), w[0], limit, value); err != nil {
			return err
		}
	}
	return nil
}
