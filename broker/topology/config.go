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

// quorumDeliveryLimit is what RabbitMQ gives a quorum queue that says nothing.
const quorumDeliveryLimit = 20

// ConsumerTimeoutDefault is how long a consumer of a quorum queue may take to acknowledge, in milliseconds.
const ConsumerTimeoutDefault = 1_800_000

// config merges what a queue's arguments and policies say; the timeout is that of quorum queues that say nothing.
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
	c.ExpiresMs = s.lowest("expires")
	c.MaxLength = s.lowest("max-length")
	c.MaxLengthBytes = s.lowest("max-length-bytes")
	c.ConsumerTimeoutMs = s.lowest("consumer-timeout")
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

// argumentsLeft returns the arguments that no policy sets too. In a stream, as in RabbitMQ, a policy counts even if it is more generous.
func (q *Queue) argumentsLeft() protocol.Table {
	return slices.DeleteFunc(slices.Clone(q.Table), func(f protocol.Field) bool {
		name := strings.TrimPrefix(f.Key, "x-")
		return q.Policy.Value(name) != nil || q.Operator.Value(name) != nil
	})
}

func (s *settings) argumentNumber(name string) (int64, bool) {
	return check.ArgumentInteger(s.arguments, "x-"+name)
}

// numbers returns what argument, policy and operator policy say.
func (s *settings) numbers(name string) []int64 {
	var list []int64
	for _, source := range []func(string) (int64, bool){s.argumentNumber, s.policy.number, s.operator.number} {
		if n, ok := source(name); ok {
			list = append(list, n)
		}
	}
	return list
}

// lowest is the lowest of all that is said, queue.None if nothing is.
func (s *settings) lowest(name string) int64 {
	if list := s.numbers(name); len(list) > 0 {
		return slices.Min(list)
	}
	return queue.None
}

// age is the lower of what argument and policy say of x-max-age, in milliseconds.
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

// deliveryLimit is the lowest of all that is said. Unlimited, which is negative, holds only if nobody says anything else.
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

// firstText is what the first of the sources says that says anything.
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

// overflow: in a classic queue the argument wins, in a quorum queue the policy, which has no reject-publish-dlx.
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
	least := s.retryMin()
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
	if c.RetryMinMs, c.RetryMaxMs = least, s.lowest("delayed-retry-max"); c.RetryMaxMs <= 0 {
		c.RetryMaxMs = least
	}
}

// retryMin is the first delay: the longer one of the two policies, unless the argument says less. 0 if nobody says.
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
