package topology

import "slices"

// Rate is something that can be limited: to so much a second, or to so much that is stored.
type Rate uint8

// Rates. Messages and their bytes are those that clients publish, those that they are sent, and those that queues keep.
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

// rateNames are the limits of rates, as the API calls them.
var rateNames = [Rates]string{
	"max-publish-rate", "max-publish-bytes-rate", "max-deliver-rate", "max-deliver-bytes-rate", "max-declare-rate", "max-connection-rate",
	"max-request-rate", "max-stored-messages", "max-stored-bytes",
}

// String is the limit's name in the API.
func (r Rate) String() string { return rateNames[r] }

// Stored tells that the limit is about what is stored, not about a second.
func (r Rate) Stored() bool { return r == StoredMessages || r == StoredBytes }

// OwnLimits are the limits of users and vhosts that RabbitMQ does not know.
func OwnLimits() []string { return slices.Concat(rateNames[:], sizeNames[:]) }

// IsOwnLimit reports whether a limit is one of them.
func IsOwnLimit(name string) bool { return isRate(name) || slices.Contains(sizeNames[:], name) }

func isRate(limit string) bool { return slices.Contains(rateNames[:], limit) }

// LimitAction is what happens to a message that is published beyond a limit.
type LimitAction uint8

// Limit actions. Where the queues of a message have several, the last of them counts.
const (
	DelayPublish  LimitAction = iota // its channel is read more slowly
	BlockPublish                     // so it is, and the client is told by connection.blocked
	RejectPublish                    // it is refused with basic.nack
)

// limitAction is the setting that says it, and limitActions are its values.
const limitAction = "publish-limit-action"

var limitActions = []string{"delay", "block", "reject"}

// IsOwnSetting reports whether a setting of policies is one that RabbitMQ does not know.
func IsOwnSetting(name string) bool {
	return IsOwnLimit(name) || name == limitAction || name == namePattern || name == argumentPattern
}

// LimitAction is what the policies of a queue want for messages beyond a limit; the operator's has the last word.
func (q *Queue) LimitAction() LimitAction {
	for _, p := range []*Policy{q.Operator, q.Policy} {
		if word, ok := p.text(limitAction); ok {
			return LimitAction(slices.Index(limitActions, word))
		}
	}
	return DelayPublish
}

// Rate is the lower of what the policies of a queue say, 0 if they do not limit it.
func (q *Queue) Rate(r Rate) int64 {
	limit, _ := q.Limit(r.String())
	return limit
}

// Paced reports whether policies limit rates of the queue or sizes of its messages, or say what happens beyond a limit.
func (q *Queue) Paced() bool { return q.Policy.paces() || q.Operator.paces() }

// Paces reports whether any policy does so.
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
