package check

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// EquivalentArguments compares, for a redeclaration, the arguments that the queue's type supports. where names the queue.
func EquivalentArguments(queueType, where string, have, want protocol.Table) *protocol.Error {
	if queueType == "quorum" {
		if refusal := equivalentOf(quorumOrder, where, have, want); refusal != nil {
			return refusal
		}
	}
	for _, a := range queueArguments {
		if !strings.Contains(a.types, queueType[:1]) {
			continue
		}
		if refusal := EquivalentArgument(a.name, where, have, want); refusal != nil {
			return refusal
		}
	}
	return nil
}

// quorumOrder are the arguments that RabbitMQ compares first for a quorum queue. The others follow in the order of queueArguments.
var quorumOrder = []string{
	"x-dead-letter-exchange", "x-dead-letter-routing-key", "x-dead-letter-strategy", "x-expires", "x-max-length", "x-max-length-bytes",
	"x-max-in-memory-length", "x-max-in-memory-bytes", "x-overflow", "x-single-active-consumer", "x-queue-type", "x-quorum-initial-group-size",
	"x-delivery-limit", "x-message-ttl", "x-queue-leader-locator", "x-consumer-disconnected-timeout",
}

// EquivalentAcrossTypes compares the arguments that matter when a quorum queue is redeclared as a classic one.
func EquivalentAcrossTypes(where string, have, want protocol.Table) *protocol.Error {
	return equivalentOf([]string{
		"x-dead-letter-exchange", "x-dead-letter-routing-key", "x-expires", "x-max-length", "x-max-length-bytes", "x-single-active-consumer", "x-message-ttl",
	}, where, have, want)
}

// equivalentOf returns the error for the first of the named arguments that differs.
func equivalentOf(names []string, where string, have, want protocol.Table) *protocol.Error {
	for _, name := range names {
		if refusal := EquivalentArgument(name, where, have, want); refusal != nil {
			return refusal
		}
	}
	return nil
}

// EquivalentArgument compares one argument of a redeclaration.
func EquivalentArgument(name, where string, have, want protocol.Table) *protocol.Error {
	old, hadOne := have.Get(name)
	wanted, wantsOne := want.Get(name)
	switch {
	case !hadOne && !wantsOne:
		return nil
	case !wantsOne:
		return Inequivalent(name, where, "none", "the "+describe(name, old))
	case !hadOne:
		return Inequivalent(name, where, "the "+describe(name, wanted), "none")
	case sameArgument(canonical(name, old), canonical(name, wanted)):
		return nil
	}
	return Inequivalent(name, where, quote(name, wanted), quote(name, old))
}

// quote formats an argument that both declarations have; void is shown as none.
func quote(name string, value any) string {
	if value == nil {
		return "none"
	}
	return "'" + Show(canonical(name, value)) + "'"
}

// Inequivalent returns the error for a redeclaration that differs; received and current are printed verbatim.
func Inequivalent(name, where, received, current string) *protocol.Error {
	return protocol.PreconditionFailed("inequivalent arg '%s' for %s: received %s but current is %s", name, where, received, current)
}

func describe(name string, value any) string {
	return fmt.Sprintf("value '%s' of type '%s'", Show(canonical(name, value)), protocol.TypeName(value))
}

// canonical returns the form in which an argument is compared: an age in milliseconds.
func canonical(name string, value any) any {
	if text, ok := value.(string); ok && name == "x-max-age" {
		if ms, ok := ParseAge(text); ok {
			return ms
		}
	}
	return value
}

// Show formats a value for use inside quotes.
func Show(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case []byte:
		return string(v)
	}
	return protocol.ErlangTerm(value)
}

// sameArgument compares as RabbitMQ does: integers of all widths are one class, floats another.
func sameArgument(a, b any) bool {
	x, y := widened(a), widened(b)
	if x != nil {
		return x == y
	}
	return protocol.ErlangTerm(a) == protocol.ErlangTerm(b)
}

// widened returns a number as an int64 or a float64, and nil for other values.
func widened(value any) any {
	switch v := value.(type) {
	case protocol.Timestamp:
		return int64(v)
	case float32:
		return float64(v)
	case float64:
		return v
	}
	if n, ok := Integer(value); ok {
		return n
	}
	return nil
}

// EquivalentFlag compares a flag of a redeclaration.
func EquivalentFlag(name, where string, have, want bool) *protocol.Error {
	if have == want {
		return nil
	}
	return Inequivalent(name, where, "'"+strconv.FormatBool(want)+"'", "'"+strconv.FormatBool(have)+"'")
}
