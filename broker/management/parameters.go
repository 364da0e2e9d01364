package management

import (
	"encoding/json"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
)

func parameterRoutes() []route {
	return []route{
		api.Get("/parameters", api.Policymaker, api.InVHosts(api.VHostUser, (*request).listParameters), "The runtime parameters"),
		api.Get("/parameters/{component}", api.Policymaker, api.InVHosts(api.VHostUser, (*request).listParameters), "The runtime parameters of a component"),
		api.Get("/parameters/{component}/{vhost}", api.Policymaker, api.InVHosts(api.VHostUser, (*request).listParameters), "The runtime parameters of a component in a vhost"),
		api.Get("/parameters/{component}/{vhost}/{name}", api.Policymaker, api.Of((*request).vhost, (*request).getParameter), "A runtime parameter"),
		api.Put("/parameters/{component}/{vhost}/{name}", api.Policymaker, api.WithBody((*request).putParameter, "value"), "Set a runtime parameter"),
		api.Delete("/parameters/{component}/{vhost}/{name}", api.Policymaker, (*request).deleteParameter, "Delete a runtime parameter"),
		api.Get("/global-parameters", api.Policymaker, (*request).listGlobals, "The global parameters"),
		api.Get("/global-parameters/{name}", api.Policymaker, (*request).getGlobal, "A global parameter"),
		api.Put("/global-parameters/{name}", api.Policymaker, api.WithBody((*request).putGlobal, "value"), "Set a global parameter"),
		api.Delete("/global-parameters/{name}", api.Policymaker, (*request).deleteGlobal, "Delete a global parameter"),
		api.Get("/vhost-limits", api.AnyUser, api.InVHosts(api.VHostMonitor, (*request).listVHostLimits), "The limits of vhosts"),
		api.Get("/vhost-limits/{vhost}", api.VHostMonitor, api.InVHosts(api.VHostMonitor, (*request).listVHostLimits), "The limits of a vhost"),
		api.Put("/vhost-limits/{vhost}/{limit}", api.Administrator, api.WithBody((*request).putVHostLimit, "value"), "Set a limit of a vhost"),
		api.Delete("/vhost-limits/{vhost}/{limit}", api.Administrator, (*request).deleteVHostLimit, "Remove a limit of a vhost"),
		api.Get("/cluster-name", api.AnyUser, (*request).getClusterName, "The name of the cluster"),
		api.Put("/cluster-name", api.Administrator, api.WithBody((*request).putClusterName, "name"), "Name the cluster"),
	}
}

func parameterObject(vhost, component, name string, value any) api.Object {
	return api.Object{"vhost": vhost, "component": component, "name": name, "value": value}
}

// limitsName is the name of the only parameter of the vhost limits component.
const limitsName = "limits"

// notNilLimits replaces nil with an empty map, so that JSON shows an empty object instead of null.
func notNilLimits(limits map[string]int64) map[string]int64 {
	if limits == nil {
		return map[string]int64{}
	}
	return limits
}

// parametersOf returns a vhost's parameters of the wanted components, including limits and policies, which are stored separately.
func parametersOf(v *topology.VHost, wanted func(component string) bool) (list []api.Object) {
	add := func(component, name string, value any) {
		if wanted(component) {
			list = append(list, parameterObject(v.Name, component, name, value))
		}
	}
	if len(v.Limits) > 0 {
		add(topology.ComponentLimits, limitsName, v.Limits)
	} else if v.ListsLimits() {
		add(topology.ComponentLimits, limitsName, []any{}) // Erlang's encoding of an empty object
	}
	for _, p := range policiesOf(v, true) {
		add(topology.ComponentOperator, p.Name, policyValue(p))
	}
	for p := range v.Parameters {
		add(p.Component, p.Name, json.RawMessage(p.Value))
	}
	for _, p := range policiesOf(v, false) {
		add(topology.ComponentPolicy, p.Name, policyValue(p))
	}
	return list
}

// listParameters lists the parameters of one component, or of all components except policies.
func (q *request) listParameters(vhosts []*topology.VHost) (*api.Answer, error) {
	component, one := q.Values["component"]
	all := []api.Object{}
	for _, v := range vhosts {
		all = append(all, parametersOf(v, func(c string) bool { return one && c == component || !one && c != topology.ComponentPolicy })...)
	}
	return api.OK(api.ListOf(all))
}

func (q *request) getParameter(v *topology.VHost) (*api.Answer, error) {
	for _, o := range parametersOf(v, func(c string) bool { return c == q.Values["component"] }) {
		if o["name"] == q.Values["name"] {
			return api.OK(o)
		}
	}
	return nil, api.ErrNotFound
}

func (q *request) putParameter(body api.Object) (*api.Answer, error) {
	if check.IsInertComponent(q.Values["component"]) { // rejected as by RabbitMQ without the plugin: the shovel would never run
		return nil, check.NoComponent(q.Values["component"])
	}
	return api.Created(q.setParameter(q.Values["vhost"], q.Values["component"], q.Values["name"], body["value"]))
}

// setParameter stores a parameter as an operator policy, as vhost limits or as a plain parameter, depending on its component.
func (q *request) setParameter(vhost, component, name string, value any) (created bool, err error) {
	switch component {
	case topology.ComponentPolicy:
		return false, api.BadRequest("policies may not be set using this method")
	case topology.ComponentOperator:
		wish, isObject := value.(api.Object)
		if !isObject {
			return false, api.BadRequest("value should be an object")
		}
		return q.Editor.PutPolicy(q.Context(), vhost, name, true, policyWish(wish))
	case topology.ComponentLimits:
		if name != limitsName {
			return false, api.BadRequest("the limits of a vhost are named limits")
		}
		v := q.Catalog.VHost(vhost)
		return v != nil && !v.ListsLimits(), q.Editor.ReplaceVHostLimits(q.Context(), vhost, value)
	}
	return q.Editor.PutParameter(q.Context(), vhost, component, name, value)
}

func (q *request) deleteParameter() (*api.Answer, error) {
	vhost, component, name := q.Values["vhost"], q.Values["component"], q.Values["name"]
	switch component {
	case topology.ComponentPolicy, topology.ComponentOperator:
		return api.Removed(q.Editor.DeletePolicy(q.Context(), vhost, name, component == topology.ComponentOperator))
	case topology.ComponentLimits:
		if v := q.Catalog.VHost(vhost); v == nil || name != limitsName || !v.ListsLimits() {
			return nil, api.ErrNotFound
		}
		return api.Removed(true, q.Editor.DeleteVHostLimits(q.Context(), vhost))
	}
	return api.Removed(q.Editor.DeleteParameter(q.Context(), vhost, component, name))
}

func globalObject(p *topology.Parameter) api.Object {
	return api.Object{"name": p.Name, "value": json.RawMessage(p.Value)}
}

func (q *request) listGlobals() (*api.Answer, error) {
	return api.OK(api.ListOf(api.Each(slices.Collect(q.Catalog.Globals), globalObject)))
}

func (q *request) getGlobal() (*api.Answer, error) {
	p := q.Catalog.Global(q.Values["name"])
	if p == nil {
		return nil, api.ErrNotFound
	}
	return api.OK(globalObject(p))
}

func (q *request) putGlobal(body api.Object) (*api.Answer, error) {
	return api.Created(q.Editor.PutGlobal(q.Context(), q.Values["name"], body["value"]))
}

func (q *request) deleteGlobal() (*api.Answer, error) {
	return api.Removed(q.Editor.DeleteGlobal(q.Context(), q.Values["name"]))
}

func (q *request) listVHostLimits(vhosts []*topology.VHost) (*api.Answer, error) {
	all := []api.Object{}
	for _, v := range vhosts {
		if len(v.Limits) > 0 || v.ListsLimits() && q.Values["vhost"] == "" {
			all = append(all, api.Object{"vhost": v.Name, "value": notNilLimits(v.Limits)})
		}
	}
	return api.OK(api.ListOf(all))
}

func (q *request) putVHostLimit(body api.Object) (*api.Answer, error) {
	return api.Done(q.Editor.SetVHostLimit(q.Context(), q.Values["vhost"], q.Values["limit"], body["value"]))
}

func (q *request) deleteVHostLimit() (*api.Answer, error) {
	return api.Done(q.Editor.ClearVHostLimit(q.Context(), q.Values["vhost"], q.Values["limit"]))
}

func (q *request) getClusterName() (*api.Answer, error) {
	return api.OK(api.Object{"name": q.Catalog.ClusterName(q.Cluster)})
}

func (q *request) putClusterName(body api.Object) (*api.Answer, error) {
	name, isText := body["name"].(string)
	if !isText {
		return nil, api.BadRequest([]any{"not_string", "name"})
	}
	_, err := q.Editor.PutGlobal(q.Context(), topology.ClusterNameParameter, name)
	return api.Done(err)
}
