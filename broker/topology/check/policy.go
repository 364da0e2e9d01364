package check

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
)

// setting describes a policy setting: whether an operator policy may set it too, and its validator.
type setting struct {
	operator bool
	wrong    func(value any) string
}

// settingsKnown are the valid policy settings, with RabbitMQ's texts for invalid values.
var settingsKnown = map[string]setting{
	"alternate-exchange":            {false, mustBeText("alternate exchange name")},
	"dead-letter-exchange":          {false, mustBeText("dead letter exchange name")},
	"dead-letter-routing-key":       {false, mustBe("dead letter routing key", isKey)},
	"dead-letter-strategy":          {false, mustBeOneOf("dead letter strategy", "at-most-once", "at-least-once")},
	"message-ttl":                   {true, mustBeInteger("message TTL", 0)},
	"expires":                       {true, mustBeInteger("queue expiry", 1)},
	"max-length":                    {true, mustBeInteger("maximum length", 0)},
	"max-length-bytes":              {true, mustBeInteger("maximum length in bytes", 0)},
	"max-in-memory-length":          {true, mustBeInteger("maximum memory in bytes", 0)},
	"max-in-memory-bytes":           {true, mustBeInteger("maximum memory in bytes", 0)},
	"queue-mode":                    {false, mustBeOneOf("queue-mode value", "default", "lazy")},
	"queue-version":                 {true, mustBeBetween("queue-version value", 1, 2)},
	"overflow":                      {true, mustBeOneOf("overflow value", "drop-head", "reject-publish", "reject-publish-dlx")},
	"delivery-limit":                {true, mustBe("delivery limit", IsInteger)},
	"max-age":                       {false, mustBe("max age", isAge)},
	"stream-max-segment-size-bytes": {false, mustBeBetween("segment size", 0, segmentMax)},
	"stream-filter-size-bytes":      {false, mustBeBetween("filter size. Valid range is 16-255", filterMin, filterMax)},
	"queue-leader-locator":          {false, mustBeOneOf("queue leader locator value", "client-local", "balanced", "random", "least-leaders")},
	"queue-master-locator":          {true, mustBeOneOf("master locator", "client-local", "balanced", "random", "least-leaders", "min-masters")},
	"initial-cluster-size":          {false, mustBeInteger("cluster size", 0)},
	"target-group-size":             {true, mustBeInteger("qq target count value", 1)},
	"consumer-timeout":              {false, mustBeInteger("consumer timeout", 0)},
	"consumer-disconnected-timeout": {false, mustBeInteger("consumer disconnected timeout", 0)},
	"delayed-retry-type":            {true, mustBeOneOf("delayed retry type. Must be one of: all, failed, returned, disabled", "all", "failed", "returned", "disabled")},
	"delayed-retry-min":             {true, wrongRetryDelay("minimum")},
	"delayed-retry-max":             {true, wrongRetryDelay("maximum")},
	"federation-upstream":           {false, mustBeBinary("federation-upstream")},
	"federation-upstream-set":       {false, mustBeBinary("federation-upstream-set")},
	"federation-upstream-pattern":   {false, wrongUpstreamPattern},
	"shards-per-node":               {false, mustBeInteger("number of shards", 0)},
	"routing-key":                   {false, mustBeText("routing key")},

	// Settings that RabbitMQ does not have.
	"max-publish-rate":       {true, wrongRate},
	"max-publish-bytes-rate": {true, wrongRate},
	"max-deliver-rate":       {true, wrongRate},
	"max-deliver-bytes-rate": {true, wrongRate},
	"publish-limit-action":   {true, mustBeOneOf("publish-limit-action: one of delay, block, reject", "delay", "block", "reject")},
	"max-message-size":       {true, mustBeInteger("max-message-size: 0 or more", 0)},
	"max-headers":            {true, mustBeInteger("max-headers: 0 or more", 0)},
	"max-headers-size":       {true, mustBeInteger("max-headers-size: 0 or more", 0)},
	"name-pattern":           {true, wrongPattern("name-pattern")},
	"argument-pattern":       {true, wrongPattern("argument-pattern")},
}

var wrongRate = mustBeInteger("rate: at least 1 a second", 1)

func notValid(value any, what string) string {
	return erlang.Term(value) + " is not a valid " + what
}

// mustBe returns a validator for a value of type T that satisfies valid.
func mustBe[T any](what string, valid func(T) bool) func(any) string {
	return func(value any) string {
		if v, ok := value.(T); ok && valid(v) {
			return ""
		}
		return notValid(value, what)
	}
}

func mustBeText(what string) func(any) string { return mustBe(what, func(string) bool { return true }) }

// isKey checks the length of a dead-letter routing key, which is sent to clients.
func isKey(text string) bool { return len(text) <= nameMax }

func isAge(text string) bool {
	_, ok := ParseAge(text)
	return ok
}

func mustBeOneOf(what string, words ...string) func(any) string {
	return mustBe(what, func(text string) bool { return slices.Contains(words, text) })
}

func mustBeBinary(name string) func(any) string {
	return func(value any) string {
		if _, ok := value.(string); ok {
			return ""
		}
		return fmt.Sprintf("%s should be binary, actually was %s", name, erlang.Term(value))
	}
}

func mustBeInteger(what string, least int64) func(any) string {
	return mustBeBetween(what, least, math.MaxInt64)
}

func mustBeBetween(what string, least, most int64) func(any) string {
	return mustBe(what, func(number json.Number) bool {
		n, _ := number.Int64() // clamped if out of range
		return IsInteger(number) && n >= least && n <= most
	})
}

// IsInteger reports whether a JSON value is an integer, of any size.
func IsInteger(value any) bool {
	n, ok := value.(json.Number)
	return ok && !strings.ContainsAny(n.String(), ".eE")
}

func wrongRetryDelay(which string) func(any) string {
	return mustBeInteger("delayed retry "+which+" delay. Must be a positive integer", 1)
}

func wrongUpstreamPattern(value any) string {
	text, ok := value.(string)
	if !ok {
		return mustBeBinary("federation-upstream-pattern")(value)
	}
	if _, err := pattern.Compile(text); err != nil {
		return "federation-upstream-pattern should be a valid regular expression"
	}
	return ""
}

// ValidationError is the error for an invalid parameter or policy, in RabbitMQ's wording.
func ValidationError(faults ...string) *protocol.Error {
	return &protocol.Error{Code: protocol.CodePreconditionFailed, Text: "Validation failed\n\n" + strings.Join(faults, "\n") + "\n"}
}

// WrongDefinition returns the error text for a policy definition: the first bad value, or else all unknown settings. forbidden is the result of Forbidden.
func WrongDefinition(definition map[string]any, operator bool, forbidden map[string]bool) string {
	if len(definition) == 0 {
		return "no policy provided"
	}
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(definition)) {
		known, ok := settingsKnown[name]
		if name == "queue-master-locator" && forbidden["queue_master_locator"] {
			return "use of deprecated queue-master-locator argument is not permitted"
		}
		if !ok || operator && !known.operator {
			unknown = append(unknown, name)
		} else if text := known.wrong(definition[name]); text != "" {
			return text
		}
	}
	if len(unknown) > 0 {
		return erlang.PropertyList(definition, unknown) + " are not recognised policy settings"
	}
	return wrongTogether(definition)
}

// wrongTogether checks settings that require or exclude each other.
func wrongTogether(definition map[string]any) string {
	lowest, hasLowest := definition["delayed-retry-min"]
	highest, hasHighest := definition["delayed-retry-max"]
	if kind, ok := definition["delayed-retry-type"].(string); ok && kind != "disabled" && !hasLowest {
		return "delayed-retry-min is required when delayed-retry-type is " + kind
	}
	if hasLowest && hasHighest {
		n, err := highest.(json.Number).Int64()
		if least, tooLarge := lowest.(json.Number).Int64(); err == nil && (tooLarge != nil || least > n) {
			return fmt.Sprintf("delayed-retry-max (%d) must not be smaller than delayed-retry-min (%s)", n, lowest)
		}
	}
	_, upstream := definition["federation-upstream"]
	_, set := definition["federation-upstream-set"]
	if upstream && set {
		return "cannot specify both federation-upstream and federation-upstream-set"
	}
	return ""
}

// wrongPattern rejects an invalid regular expression, and one that may be slow: it is matched while other declarations wait.
func wrongPattern(name string) func(any) string {
	return func(value any) string {
		text, isText := value.(string)
		p, err := pattern.Compile(text)
		switch {
		case !isText || err != nil:
			return notValid(value, name+": a regular expression")
		case !p.Quick():
			return notValid(value, name+": a regular expression without look-around and back references")
		}
		return ""
	}
}
