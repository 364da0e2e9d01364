package topology

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
)

// Operators can restrict what the broker accepts: message sizes through limits and the policies of the target queues, and the names and
// arguments of new queues and exchanges through the policies that will apply to them.

// Size is a dimension of a message that can be limited.
type Size uint8

// Sizes.
const (
	MessageSize Size = iota // bytes of the body
	HeaderCount             // number of headers
	HeadersSize             // bytes of the headers
	Sizes
)

// sizeNames are the names of the size limits in the API.
var sizeNames = [Sizes]string{"max-message-size", "max-headers", "max-headers-size"}

// String is the limit's name in the API.
func (s Size) String() string { return sizeNames[s] }

// Policy settings with the patterns that the names and argument names of new queues and exchanges must match.
const (
	namePattern     = "name-pattern"
	argumentPattern = "argument-pattern"
)

// Limit returns the lower of the values in the queue's policy and operator policy; ok is false if neither sets it.
func (q *Queue) Limit(name string) (limit int64, ok bool) {
	for _, p := range []*Policy{q.Policy, q.Operator} {
		if n, said := p.number(name); said && (!ok || n < limit) {
			limit, ok = n, true
		}
	}
	return limit, ok
}

// Importer is an Actor that imports a definitions file. The file's queues and exchanges may be older than its policies, so these do not
// restrict their names and arguments.
type Importer interface {
	Actor
	// Brings reports whether the file has a policy.
	Brings(vhost, name string, operator bool) bool
}

// checkNamePolicies rejects a new queue or exchange if the policies that will apply to it forbid its name or one of its arguments.
// Broker-generated names are always allowed, as is x-queue-type, which every queue has.
func (v *VHost) checkNamePolicies(what, name string, table protocol.Table, applies func(*Policy) bool, by Actor) *protocol.Error {
	file, importing := by.(Importer)
	for kind, list := range [][]*Policy{v.policies, v.operators} {
		p := first(list, applies)
		if p == nil || importing && file.Brings(v.Name, p.Name, kind == 1) {
			continue
		}
		if text, said := p.text(namePattern); said && !strings.HasPrefix(name, reserved) && !pattern.Stored(text).Match(name) {
			return protocol.PreconditionFailed("%s of policy '%s' is '%s', which the name of %s does not match", namePattern, p.Name, text, what)
		}
		text, said := p.text(argumentPattern)
		if !said {
			continue
		}
		forbidden := func(f protocol.Field) bool { return f.Key != "x-queue-type" && !pattern.Stored(text).Match(f.Key) }
		if i := slices.IndexFunc(table, forbidden); i >= 0 {
			return protocol.PreconditionFailed("%s of policy '%s' is '%s', which argument '%s' of %s does not match", argumentPattern, p.Name, text, table[i].Key, what)
		}
	}
	return nil
}
