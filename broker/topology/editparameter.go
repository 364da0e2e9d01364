package topology

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/store/meta"
)

// Components of runtime parameters that are not stored as parameters, but as vhost limits or policies.
const (
	ComponentLimits   = "vhost-limits"
	ComponentOperator = "operator_policy"
	ComponentPolicy   = "policy"
)

// vhostLimits are the limits a vhost may have.
var vhostLimits = append([]string{"max-connections", "max-queues"}, OwnLimits()...)

// readLimit validates a limit decoded from JSON. fault describes what is wrong with it.
func readLimit(known []string, name string, value any, where string) (n int64, fault string) {
	if !slices.Contains(known, name) {
		return 0, fmt.Sprintf("Unrecognised terms [{%s,%s}] in %s", erlang.Term(name), erlang.Term(value), where)
	}
	if check.IsInteger(value) {
		n, err := value.(json.Number).Int64()
		if n == 0 && isRate(name) {
			return 0, name + " should be at least 1, or -1 for no limit, actually was 0"
		}
		if err == nil {
			return n, ""
		}
	}
	return 0, fmt.Sprintf("%s should be a number, actually was %s", name, erlang.Term(value))
}

// SetVHostLimit sets one limit of a vhost; value is decoded JSON.
func (e *Editor) SetVHostLimit(ctx context.Context, vhost, limit string, value any) error {
	n, fault := readLimit(vhostLimits, limit, value, "limits")
	if fault != "" {
		return check.ValidationError(fault)
	}
	return e.changeVHost(ctx, vhost, func(r *VHostRecord) { r.Limits[limit] = n })
}

// ClearVHostLimit removes a limit. An unset limit is not an error.
func (e *Editor) ClearVHostLimit(ctx context.Context, vhost, limit string) error {
	return e.changeVHost(ctx, vhost, func(r *VHostRecord) {
		r.HadLimits = r.ListsLimits() && e.finalised()
		delete(r.Limits, limit)
	})
}

// ListsLimits reports whether the vhost has the parameter for limits. RabbitMQ leaves it empty when the last limit is removed.
func (r *VHostRecord) ListsLimits() bool { return len(r.Limits) > 0 || r.HadLimits }

// DeleteVHostLimits removes the parameter for limits.
func (e *Editor) DeleteVHostLimits(ctx context.Context, vhost string) error {
	return e.changeVHost(ctx, vhost, func(r *VHostRecord) { r.Limits, r.HadLimits = nil, false })
}

// ReplaceVHostLimits sets all limits of a vhost; value is decoded JSON. Without any, the parameter is there and empty.
func (e *Editor) ReplaceVHostLimits(ctx context.Context, vhost string, value any) error {
	return e.replaceVHostLimits(ctx, vhost, value, func(string) bool { return false })
}

// ImportVHostLimits is ReplaceVHostLimits for definitions. They list Warren's own limits separately, so those stay unless value names them.
func (e *Editor) ImportVHostLimits(ctx context.Context, vhost string, value any) error {
	return e.replaceVHostLimits(ctx, vhost, value, IsOwnLimit)
}

func (e *Editor) replaceVHostLimits(ctx context.Context, vhost string, value any, stays func(name string) bool) error {
	wish, ok := value.(map[string]any)
	if list, isList := value.([]any); isList && len(list) == 0 {
		ok = true // Erlang's encoding of an empty set of limits
	}
	if !ok {
		return check.ValidationError("limits not a list " + erlang.Term(value))
	}
	limits := map[string]int64{}
	for _, name := range slices.Sorted(maps.Keys(wish)) {
		n, fault := readLimit(vhostLimits, name, wish[name], "limits")
		if fault != "" {
			return check.ValidationError(fault)
		}
		limits[name] = n
	}
	return e.changeVHost(ctx, vhost, func(r *VHostRecord) {
		all := maps.Clone(limits)
		for name, n := range r.Limits {
			if _, named := limits[name]; !named && stays(name) {
				all[name] = n
			}
		}
		r.Limits, r.HadLimits = all, len(all) == 0 && e.finalised()
	})
}

// changeVHost changes an existing vhost.
func (e *Editor) changeVHost(ctx context.Context, vhost string, change func(*VHostRecord)) error {
	return e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(vhost)
		if v == nil {
			return meta.Txn{}, ErrNoVHost
		}
		record := v.VHostRecord.clone()
		change(&record)
		return putIf(key(sectionVHost, vhost), &record, v.guard()), nil
	})
}

// ProtectVHost turns a vhost's deletion protection on or off.
func (e *Editor) ProtectVHost(ctx context.Context, vhost string, protected bool) error {
	return e.changeVHost(ctx, vhost, func(r *VHostRecord) { r.Protected = protected })
}

// ClusterNameParameter is the global parameter that names the cluster.
const ClusterNameParameter = "cluster_name"

// ClusterName returns the configured cluster name, or otherwise if there is none.
func (c *Catalog) ClusterName(otherwise string) string {
	var name string
	if p := c.Global(ClusterNameParameter); p != nil && json.Unmarshal(p.Value, &name) == nil {
		return name
	}
	return otherwise
}

// ImportedMark is the global parameter that identifies the last imported definitions. It has RabbitMQ's name; versions that do not know it
// just see an extra parameter.
const ImportedMark = "imported_definition_hash_value"

// Imported returns the mark of the last imported definitions, "" if none is recorded.
func (c *Catalog) Imported() (mark string) {
	if p := c.Global(ImportedMark); p != nil {
		_ = json.Unmarshal(p.Value, &mark) // a non-string value counts as no mark
	}
	return mark
}

// SetImported records the mark of imported definitions.
func (e *Editor) SetImported(ctx context.Context, mark string) error {
	_, err := e.PutGlobal(ctx, ImportedMark, mark)
	return err
}

// PutGlobal sets a global parameter to any JSON value.
func (e *Editor) PutGlobal(ctx context.Context, name string, value any) (created bool, err error) {
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		created = c.Global(name) == nil
		return putIf(key(sectionGlobal, name), value), nil
	})
	return created, err
}

// DeleteGlobal removes a global parameter. existed reports whether there was one.
func (e *Editor) DeleteGlobal(ctx context.Context, name string) (existed bool, err error) {
	return e.deleteKey(ctx, key(sectionGlobal, name), func(c *Catalog) bool { return c.Global(name) != nil })
}

// PutParameter sets a runtime parameter of a component; value is decoded JSON.
func (e *Editor) PutParameter(ctx context.Context, vhost, component, name string, value any) (created bool, err error) {
	if refusal := check.Parameter(component, name, value); refusal != nil {
		return false, refusal
	}
	isThere := func(v *VHost) bool { return v.Parameter(component, name) != nil }
	return e.putInVHost(ctx, vhost, key(sectionParameter, vhost, component, name), value, isThere)
}

// DeleteParameter removes a runtime parameter. existed reports whether there was one.
func (e *Editor) DeleteParameter(ctx context.Context, vhost, component, name string) (existed bool, err error) {
	return e.deleteKey(ctx, key(sectionParameter, vhost, component, name), func(c *Catalog) bool {
		v := c.VHost(vhost)
		return v != nil && v.Parameter(component, name) != nil
	})
}
