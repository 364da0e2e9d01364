// Package check validates declarations, policies and parameters as RabbitMQ does, with RabbitMQ's error texts. It checks values only:
// checks that depend on existing objects belong to topology.Editor.
//
//  1. For a new queue the Editor calls Overlong and QueueArguments, and rejects Forbidden features with Deprecated.
//  2. For a redeclared queue or exchange it calls EquivalentFlag and EquivalentArguments.
//  3. For a policy it calls WrongDefinition, for a runtime parameter Parameter; their faults form a ValidationError.
package check

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// QueueTypes maps the values of x-queue-type to the names used in RabbitMQ's error messages.
var QueueTypes = map[string]string{
	"classic": "rabbit_classic_queue",
	"quorum":  "rabbit_quorum_queue",
	"stream":  "rabbit_stream_queue",
}

// argument is a queue argument: the types that support it, and its validator. Arguments are checked in list order.
type argument struct {
	name  string
	types string // initials of the types
	wrong func(value any, all protocol.Table) string
}

const (
	onClassic = "c"
	onQuorum  = "q"
	onStream  = "s"
)

// durationMax is the longest duration that RabbitMQ accepts, ten years in milliseconds.
const durationMax = 315360000000

var queueArguments = []argument{
	{"x-expires", onClassic + onQuorum, count(notZero, isDuration)},
	{"x-message-ttl", onClassic + onQuorum, count(isDuration)},
	{"x-dead-letter-exchange", onClassic + onQuorum, typed[string](nil)},
	{"x-dead-letter-routing-key", onClassic + onQuorum, typed(wrongDeadLetterKey)},
	{"x-dead-letter-strategy", onQuorum, oneOf("invalid_dlx_strategy", "at-most-once", "at-least-once")},
	{"x-max-length", onClassic + onQuorum, count()},
	{"x-max-length-bytes", onClassic + onQuorum + onStream, count()},
	{"x-max-in-memory-length", onQuorum, count()},
	{"x-max-in-memory-bytes", onQuorum, count()},
	{"x-max-priority", onClassic, count(isPriority)},
	{"x-overflow", onClassic + onQuorum, oneOf("invalid_overflow", "drop-head", "reject-publish", "reject-publish-dlx")},
	{"x-queue-mode", onClassic, nil},
	{"x-queue-version", onClassic, count(isVersion)},
	{"x-single-active-consumer", onClassic + onQuorum, typed[bool](nil)},
	{"x-queue-type", onClassic + onQuorum + onStream, nil},
	{"x-quorum-initial-group-size", onQuorum, count(notZero)},
	{"x-max-age", onStream, textThat(isAge, "invalid_max_age")},
	{"x-stream-max-segment-size-bytes", onStream, count()},
	{"x-stream-filter-size-bytes", onStream, count()},
	{"x-initial-cluster-size", onStream, count(notZero)},
	{"x-queue-leader-locator", onClassic + onQuorum + onStream, oneOf("invalid_queue_locator_arg", "client-local", "balanced", "random", "least-leaders", "min-masters")},
	{"x-delivery-limit", onQuorum, nil},
	{"x-consumer-timeout", onQuorum, count()},
	{"x-consumer-disconnected-timeout", onQuorum, count()},
	{"x-delayed-retry-type", onQuorum, nil},
	{"x-delayed-retry-min", onQuorum, nil},
	{"x-delayed-retry-max", onQuorum, nil},
}

// QueueArguments rejects arguments that are invalid for the queue type: first bad values, in the order of queueArguments, then arguments of
// other types, in the order given.
func QueueArguments(queueType, where string, table protocol.Table) *protocol.Error {
	initial := queueType[:1]
	for _, a := range queueArguments {
		value, ok := table.Get(a.name)
		if !ok || a.wrong == nil || !strings.Contains(a.types, initial) {
			continue
		}
		if text := a.wrong(value, table); text != "" {
			return protocol.PreconditionFailed("invalid arg '%s' for %s: %s", a.name, where, text)
		}
	}
	for _, f := range table {
		i := slices.IndexFunc(queueArguments, func(a argument) bool { return a.name == f.Key })
		if i >= 0 && !strings.Contains(queueArguments[i].types, initial) {
			return protocol.PreconditionFailed("invalid arg '%s' for %s of queue type %s", f.Key, where, QueueTypes[queueType])
		}
	}
	return checkStream(queueType, table)
}

// Limits of a stream's arguments.
const (
	segmentMax             = 3_000_000_000
	filterMin, filterMax   = 16, 255
	argSegment, argFilters = "x-stream-max-segment-size-bytes", "x-stream-filter-size-bytes"
)

func checkStream(queueType string, table protocol.Table) *protocol.Error {
	if queueType != "stream" {
		return nil
	}
	if n, ok := ArgumentInteger(table, argSegment); ok && n > segmentMax {
		return protocol.PreconditionFailed("Exceeded max value for x-stream-max-segment-size-bytes")
	}
	if n, ok := ArgumentInteger(table, argFilters); ok && (n < filterMin || n > filterMax) {
		return protocol.PreconditionFailed("Invalid value for x-stream-filter-size-bytes")
	}
	return nil
}

// ArgumentInteger returns an argument if it is present and an integer.
func ArgumentInteger(table protocol.Table, name string) (int64, bool) {
	value, _ := table.Get(name)
	return Integer(value)
}

// Integer returns the value of any integer type.
func Integer(value any) (int64, bool) {
	switch value.(type) {
	case int8, int16, int32, int64:
		return reflect.ValueOf(value).Int(), true
	case uint8, uint16, uint32:
		return int64(reflect.ValueOf(value).Uint()), true
	}
	return 0, false
}

// count returns a validator for a non-negative integer that also passes the rules. The first failing rule supplies the error text.
func count(rules ...func(n int64) string) func(any, protocol.Table) string {
	return func(value any, _ protocol.Table) string {
		n, ok := Integer(value)
		if !ok {
			return fmt.Sprintf(`"expected integer, got %s"`, protocol.TypeName(value))
		}
		if n < 0 {
			return fmt.Sprintf("{value_negative,%d}", n)
		}
		for _, rule := range rules {
			if text := rule(n); text != "" {
				return text
			}
		}
		return ""
	}
}

// unless returns a rule for count; text is a format for the number.
func unless(wrong func(n int64) bool, text string) func(int64) string {
	return func(n int64) string {
		if wrong(n) {
			return fmt.Sprintf(text, n)
		}
		return ""
	}
}

var (
	notZero    = unless(func(n int64) bool { return n == 0 }, "{value_zero,%d}")
	isDuration = unless(func(n int64) bool { return n > durationMax }, "{value_too_large,%d}")
	isPriority = unless(func(n int64) bool { return n > math.MaxUint8 }, "{max_value_exceeded,%d}")
	isVersion  = unless(func(n int64) bool { return n != 2 }, `"unsupported queue version '%d'"`)
)

// typed returns a validator for a value of type T that passes rule, if that is not nil.
func typed[T any](rule func(value T, all protocol.Table) string) func(any, protocol.Table) string {
	return func(value any, all protocol.Table) string {
		v, ok := value.(T)
		if !ok {
			return fmt.Sprintf("{unacceptable_type,%s}", protocol.TypeName(value))
		}
		if rule == nil {
			return ""
		}
		return rule(v, all)
	}
}

// textThat returns a validator for a string that satisfies valid; term is the error text.
func textThat(valid func(string) bool, term string) func(any, protocol.Table) string {
	return typed(func(text string, _ protocol.Table) string {
		if !valid(text) {
			return term
		}
		return ""
	})
}

func wrongDeadLetterKey(key string, all protocol.Table) string {
	if _, ok := all.Get("x-dead-letter-exchange"); !ok {
		return "routing_key_but_no_dlx_defined"
	}
	if refusal := Overlong("routing key", key); refusal != nil {
		return refusal.Text
	}
	return ""
}

// oneOf returns a validator for a string that is one of words.
func oneOf(term string, words ...string) func(any, protocol.Table) string {
	return textThat(func(text string) bool { return slices.Contains(words, text) }, term)
}

// ageUnits are the units of x-max-age, in milliseconds.
var ageUnits = map[byte]int64{
	's': 1000, 'm': 60_000, 'h': 3_600_000, 'D': 86_400_000, 'M': 30 * 86_400_000, 'Y': 365 * 86_400_000,
}

// ageMax caps a duration, in milliseconds, so that it cannot overflow. No message gets that old.
const ageMax = 1 << 60

// ParseAge parses a duration such as 7D into milliseconds.
func ParseAge(text string) (ms int64, ok bool) {
	if len(text) < 2 {
		return 0, false
	}
	unit, known := ageUnits[text[len(text)-1]]
	n, err := strconv.ParseInt(text[:len(text)-1], 10, 64)
	if !known || err != nil && !errors.Is(err, strconv.ErrRange) || n <= 0 || text[0] == '+' {
		return 0, false
	}
	return min(n, ageMax/unit) * unit, true
}

// consumerArguments are the arguments of basic.consume, with the queue types that support them.
var consumerArguments = []struct{ name, types string }{
	{"x-priority", onClassic + onQuorum},
	{"x-consumer-timeout", onQuorum},
	{"x-stream-offset", onStream},
	{"x-stream-filter", onStream},
	{"x-stream-match-unfiltered", onStream},
}

// ConsumerArguments rejects consumer arguments that the queue's type does not support.
func ConsumerArguments(queueType, where string, arguments protocol.RawTable) *protocol.Error {
	for _, a := range consumerArguments {
		if _, ok := arguments.Lookup(a.name); ok && !strings.Contains(a.types, queueType[:1]) {
			return protocol.PreconditionFailed("invalid arg '%s' for %s of queue type %s", a.name, where, QueueTypes[queueType])
		}
	}
	return nil
}
