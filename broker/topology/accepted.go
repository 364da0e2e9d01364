package topology

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
)

// What is accepted can be tightened: sizes of messages by limits and by policies of their queues, names and arguments of new queues
// and exchanges by the policies that will apply to them.

// Size is something of a message that can be bounded.
type Size uint8

// Sizes.
const (
	MessageSize Size = iota // bytes of the body
	HeaderCount             // headers
	HeadersSize             // bytes of them
	Sizes
)

// sizeNames are the limits of sizes, as the API calls them.
var sizeNames = [Sizes]string{"max-message-size", "max-headers", "max-headers-size"}

// String is the limit's name in the API.
func (s Size) String() string { return sizeNames[s] }

// The settings of policies that new names, and names of arguments, have to match.
const (
	namePattern     = "name-pattern"
	argumentPattern = "argument-pattern"
)

// Limit is the lower of what the policies of a queue say; ok is false if they do not.
func (q *Queue) Limit(name string) (limit int64, ok bool) {
	for _, p := range []*Policy{q.Policy, q.Operator} {
		if n, said := p.number(name); said && (!ok || n < limit) {
			limit, ok = n, true
		}
	}
	return limit, ok
}

// admits refuses a new queue or exchange if the policies that will apply to it do not allow its name, or an argument. Names that the
// broker gives are allowed, as is the type, which every queue has.
func (v *VHost) admits(what, name string, table protocol.Table, applies func(*Policy) bool) *protocol.Error {
	for _, list := range [][]*Policy{v.policies, v.operators} {
		p := first(list, applies)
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
