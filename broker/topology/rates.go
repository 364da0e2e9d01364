package topology

import "slices"

// Rate is a quantity that can be limited, either per second or as a stored amount.
type Rate uint8

// Rates. Messages and bytes are counted as published by clients, delivered to clients, and stored in queues.
const (
	PublishRate Rate = iota
	PublishBytesRate
	DeliverRate
	DeliverBytesRate
	DeclareRate
	ConnectionRate
	RequestRate
	StoredMessages
	StoredBytes
	Rates
)

// rateNames are the names of the rate limits in the API.
var rateNames = [Rates]string{
	"max-publish-rate", "max-publish-bytes-rate", "max-deliver-rate", "max-deliver-bytes-rate", "max-declare-rate", "max-connection-rate",
	"max-request-rate", "max-stored-messages", "max-stored-bytes",
}

// String is the limit's name in the API.
func (r Rate) String() string { return rateNames[r] }

// Stored reports whether the limit is on a stored amount rather than per second.
func (r Rate) Stored() bool { return r == StoredMessages || r == StoredBytes }

// OwnLimits are the limits of users and vhosts that RabbitMQ does not know.
func OwnLimits() []string { return slices.Concat(rateNames[:], sizeNames[:]) }

// IsOwnLimit reports whether name is one of OwnLimits.
func IsOwnLimit(name string) bool { return isRate(name) || slices.Contains(sizeNames[:], name) }

func isRate(limit string) bool { return slices.Contains(rateNames[:], limit) }

// LimitAction is what happens to a message that is published beyond a limit.
type LimitAction uint8

// Limit actions. If a message's queues have different actions, the one listed last wins.
const (
	DelayPublish  LimitAction = iota // the channel is read more slowly
	BlockPublish                     // likewise, and the client is sent connection.blocked
	RejectPublish                    // the message is rejected with basic.nack
)

// limitAction is the policy setting for the LimitAction, and limitActions are its values.
const limitAction = "publish-limit-action"

var limitActions = []string{"delay", "block", "reject"}

// IsOwnSetting reports whether a setting of policies is one that RabbitMQ does not know.
func IsOwnSetting(name string) bool {
	return IsOwnLimit(name) || name == limitAction || name == namePattern || name == argumentPattern
}

// LimitAction returns the action that the queue's policies specify for messages beyond a limit. The operator policy wins.
func (q *Queue) LimitAction() LimitAction {
	for _, p := range []*Policy{q.Operator, q.Policy} {
		if word, ok := p.text(limitAction); ok {
			return LimitAction(slices.Index(limitActions, word))
		}
	}
	return DelayPublish
}

// Rate returns the lower of the limits in the queue's policies, 0 if they set none.
func (q *Queue) Rate(r Rate) int64 {
	limit, _ := q.Limit(r.String())
	return limit
}

// Paced reports whether policies limit the queue's rates or message sizes, or set a limit action.
func (q *Queue) Paced() bool { return q.Policy.paces() || q.Operator.paces() }

// Paces reports whether any policy of the vhost has such a setting; see Queue.Paced.
func (v *VHost) Paces() bool { return v.paces }

func (p *Policy) paces() bool {
	if p == nil {
		return false
	}
	for name := range p.values {
		if name == limitAction || IsOwnLimit(name) {
			return true
		}
	}
	return false
}
