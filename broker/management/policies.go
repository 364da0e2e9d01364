package management

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
)

func policyRoutes() []route {
	return []route{
		api.Get("/policies", api.AnyUser, listPolicies(false), "The policies"),
		api.Get("/policies/{vhost}", api.VHostUser, listPolicies(false), "The policies of a vhost"),
		api.Get("/policies/{vhost}/{name}", api.Policymaker, getPolicy(false), "A policy"),
		api.Put("/policies/{vhost}/{name}", api.Policymaker, putPolicy(false), "Make or change a policy"),
		api.Delete("/policies/{vhost}/{name}", api.Policymaker, deletePolicy(false), "Delete a policy"),
		api.Get("/operator-policies", api.AnyUser, listPolicies(true), "The operator policies"),
		api.Get("/operator-policies/{vhost}", api.VHostUser, listPolicies(true), "The operator policies of a vhost"),
		api.Get("/operator-policies/{vhost}/{name}", api.Administrator, getPolicy(true), "An operator policy"),
		api.Put("/operator-policies/{vhost}/{name}", api.Administrator, putPolicy(true), "Make or change an operator policy"),
		api.Delete("/operator-policies/{vhost}/{name}", api.Administrator, deletePolicy(true), "Delete an operator policy"),
	}
}

// policyValue returns a policy's fields, without its name and vhost.
func policyValue(p *topology.Policy) api.Object {
	return api.Object{"pattern": p.Pattern, "apply-to": p.ApplyTo, "priority": p.FullPriority(), "definition": p.Definition}
}

func policyObject(p *topology.Policy) api.Object {
	o := policyValue(p)
	o["vhost"], o["name"] = p.VHost, p.Name
	return o
}

// policiesOf returns the policies of a vhost, sorted by name.
func policiesOf(v *topology.VHost, operator bool) []*topology.Policy {
	return slices.SortedFunc(slices.Values(v.Policies(operator)), func(a, b *topology.Policy) int { return strings.Compare(a.Name, b.Name) })
}

// Policies and operator policies share their handlers; operator selects between them.

func listPolicies(operator bool) func(*request) (*api.Answer, error) {
	return api.InVHosts(api.VHostUser, func(_ *request, vhosts []*topology.VHost) (*api.Answer, error) {
		all := []api.Object{}
		for _, v := range vhosts {
			all = append(all, api.Each(policiesOf(v, operator), policyObject)...)
		}
		return api.OK(api.ListOf(all))
	})
}

func getPolicy(operator bool) func(*request) (*api.Answer, error) {
	return api.Of((*request).vhost, func(q *request, v *topology.VHost) (*api.Answer, error) {
		for _, p := range policiesOf(v, operator) {
			if p.Name == q.Values["name"] {
				return api.OK(policyObject(p))
			}
		}
		return nil, api.ErrNotFound
	})
}

func putPolicy(operator bool) func(*request) (*api.Answer, error) {
	return api.WithBody(func(q *request, body api.Object) (*api.Answer, error) {
		return api.Created(q.Editor.PutPolicy(q.Context(), q.Values["vhost"], q.Values["name"], operator, policyWish(body)))
	}, "pattern", "definition")
}

func deletePolicy(operator bool) func(*request) (*api.Answer, error) {
	return func(q *request) (*api.Answer, error) {
		return api.Removed(q.Editor.DeletePolicy(q.Context(), q.Values["vhost"], q.Values["name"], operator))
	}
}

// policyWish extracts the requested policy from a request body or a definition.
func policyWish(body api.Object) topology.PolicyWish {
	value := func(key string) any {
		if v, given := body[key]; !given || v != nil {
			return v
		}
		return erlang.Null{}
	}
	return topology.PolicyWish{
		Pattern: value("pattern"), Definition: value("definition"), Priority: value("priority"), ApplyTo: value("apply-to"),
	}
}
