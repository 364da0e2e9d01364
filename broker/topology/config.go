package topology

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// settings are the sources of a queue's configuration: arguments, policy, operator policy.
type settings struct {
	arguments        protocol.Table
	policy, operator *Policy
	quorum           bool
}

// quorumDeliveryLimit is RabbitMQ's default delivery limit for quorum queues.
const quorumDeliveryLimit = 20

// ConsumerTimeoutDefault is how long a consumer of a quorum queue may take to acknowledge, in milliseconds.
const ConsumerTimeoutDefault = 1_800_000

// config merges a queue's arguments and policies. consumerTimeoutMs is the default for quorum queues.
func (q *Queue) config(consumerTimeoutMs int64) queue.Config {
	s := settings{arguments: q.Table, policy: q.Policy, operator: q.Operator, quorum: q.Type == "quorum"}
	c := queue.DefaultConfig()
	c.Durable, c.AutoDelete, c.Exclusive = q.Durable, q.AutoDelete, q.Exclusive
	switch q.Type {
	case "quorum":
		c.Type, c.DeliveryLimit = queue.Quorum, s.deliveryLimit()
	case "stream":
		c.Type, s.arguments = queue.Stream, q.argumentsLeft()
	}
	c.MaxAgeMs = s.age()
	c.SegmentBytes = max(s.lowest("stream-max-segment-size-bytes"), 0)
	c.FilterSize = max(s.lowest("stream-filter-size-bytes"), 0)
	c.MessageTTLMs = s.lowest("message-ttl")
	c.ExpiresMs = s.shortest("expires")
	c.MaxLength = s.lowest("max-length")
	c.MaxLengthBytes = s.lowest("max-length-bytes")
	c.ConsumerTimeoutMs = s.shortest("consumer-timeout")
	if s.quorum && c.ConsumerTimeoutMs == queue.None {
		c.ConsumerTimeoutMs = consumerTimeoutMs
	}
	c.Overflow = s.overflow()
	c.DeadLetterExchange, c.DeadLetter = s.argumentFirst("dead-letter-exchange")
	c.DeadLetterKey, c.DeadLetterKeySet = s.argumentFirst("dead-letter-routing-key")
	c.DeadLetterKey = check.Shortened(c.DeadLetterKey)
	strategy, _ := s.argumentFirst("dead-letter-strategy")
	c.AtLeastOnce = s.quorum && strategy == "at-least-once" && c.Overflow == queue.RejectPublish && c.DeadLetter
	if n, ok := s.argumentNumber("max-priority"); ok && !s.quorum {
		c.MaxPriority = uint8(max(n, 1))
	}
	single, _ := s.arguments.Get("x-single-active-consumer")
	dedup, _ := s.arguments.Get("x-message-deduplication")
	c.SingleActive, c.Dedup = single == true, dedup == true && q.Type != "stream"
	s.retry(&c)
	return c
}

// argumentsLeft returns the arguments that no policy overrides. For a stream, as in RabbitMQ, a policy wins even if it is more generous.
func (q *Queue) argumentsLeft() protocol.Table {
	return slices.DeleteFunc(slices.Clone(q.Table), func(f protocol.Field) bool {
		name := strings.TrimPrefix(f.Key, "x-")
		return q.Policy.Value(name) != nil || q.Operator.Value(name) != nil
	})
}

func (s *settings) argumentNumber(name string) (int64, bool) {
	return check.ArgumentInteger(s.arguments, "x-"+name)
}

// numbers returns the values that argument, policy and operator policy specify for a setting.
func (s *settings) numbers(name string) []int64 {
	var list []int64
	for _, source := range []func(string) (int64, bool){s.argumentNumber, s.policy.number, s.operator.number} {
		if n, ok := source(name); ok {
			list = append(list, n)
		}
	}
	return list
}

// lowest returns the lowest specified value, queue.None if there is none.
func (s *settings) lowest(name string) int64 {
	if list := s.numbers(name); len(list) > 0 {
		return slices.Min(list)
	}
	return queue.None
}

// shortest is like lowest, for milliseconds. They are capped, because before format.V3 a queue adds them to its clock unchecked.
func (s *settings) shortest(name string) int64 { return min(s.lowest(name), queue.TTLMax) }

// age returns the lowest max-age of argument and policies, in milliseconds.
func (s *settings) age() int64 {
	lowest := int64(queue.None)
	for _, source := range []func(string) (string, bool){s.argumentText, s.policy.text, s.operator.text} {
		text, _ := source("max-age")
		if ms, ok := check.ParseAge(text); ok && (lowest == queue.None || ms < lowest) {
			lowest = ms
		}
	}
	return lowest
}

// deliveryLimit returns the lowest specified limit. A negative value (unlimited) applies only if no source specifies a limit.
func (s *settings) deliveryLimit() int64 {
	said := s.numbers("delivery-limit")
	if len(said) == 0 {
		return quorumDeliveryLimit
	}
	if limits := slices.DeleteFunc(said, func(n int64) bool { return n < 0 }); len(limits) > 0 {
		return slices.Min(limits)
	}
	return queue.None
}

// firstText returns the value from the first source that has one.
func firstText(name string, sources ...func(string) (string, bool)) (string, bool) {
	for _, source := range sources {
		if text, ok := source(name); ok {
			return text, true
		}
	}
	return "", false
}

func (s *settings) argumentText(name string) (string, bool) {
	value, _ := s.arguments.Get("x-" + name)
	text, ok := value.(string)
	return text, ok
}

func (s *settings) argumentFirst(name string) (string, bool) {
	return firstText(name, s.argumentText, s.operator.text, s.policy.text)
}

func (s *settings) policyFirst(name string) (string, bool) {
	return firstText(name, s.operator.text, s.policy.text, s.argumentText)
}

// overflow returns the overflow mode. For a classic queue the argument wins. For a quorum queue the policy wins, and reject-publish-dlx is not supported.
func (s *settings) overflow() queue.Overflow {
	pick := s.argumentFirst
	if s.quorum {
		pick = s.policyFirst
	}
	switch value, _ := pick("overflow"); {
	case value == "reject-publish":
		return queue.RejectPublish
	case value == "reject-publish-dlx" && !s.quorum:
		return queue.RejectPublishDLX
	}
	return queue.DropHead
}

// retry reads the delayed retry of a quorum queue. The delay grows only if there is a maximum.
func (s *settings) retry(c *queue.Config) {
	least := min(s.retryMin(), queue.TTLMax)
	if !s.quorum || least <= 0 {
		return
	}
	switch kind, _ := s.policyFirst("delayed-retry-type"); kind {
	case "all":
		c.Retry = queue.RetryAll
	case "failed":
		c.Retry = queue.RetryFailed
	case "returned":
		c.Retry = queue.RetryReturned
	default:
		return
	}
	if c.RetryMinMs, c.RetryMaxMs = least, s.shortest("delayed-retry-max"); c.RetryMaxMs <= 0 {
		c.RetryMaxMs = least
	}
}

// retryMin returns the first delay: the longer of the two policies' values, unless the argument is lower. It is 0 if unspecified.
func (s *settings) retryMin() int64 {
	const name = "delayed-retry-min"
	ofPolicy, _ := s.policy.number(name)
	ofOperator, _ := s.operator.number(name)
	least := max(ofPolicy, ofOperator)
	if n, said := s.argumentNumber(name); said && (least == 0 || n < least) {
		return n
	}
	return least
}
