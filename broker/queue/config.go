package queue

import "github.com/warrenmq/warren/broker/queue/codec"

// Type is the kind of a queue.
type Type uint8

// Types of queues. A Relay is the queue that backs a stateful exchange (delay or deduplication); see relay.
const (
	Classic Type = iota
	Quorum
	Stream
	Relay
)

// Overflow specifies what happens to a publish that exceeds a length limit.
type Overflow uint8

// Overflow behaviours, RabbitMQ's drop-head, reject-publish and reject-publish-dlx.
const (
	DropHead Overflow = iota
	RejectPublish
	RejectPublishDLX
)

// RetryKind specifies which returned messages are delayed before they are redelivered.
type RetryKind uint8

// Delayed retry, RabbitMQ's x-delayed-retry-type.
const (
	RetryDisabled RetryKind = iota
	RetryAll
	RetryFailed   // basic.reject, or the channel is gone
	RetryReturned // basic.nack
)

// None represents a limit that is not set.
const None = -1

// Config is what the machine knows of a queue: arguments and policies merged. It never reads the Catalog.
type Config struct {
	Type         Type
	Durable      bool
	AutoDelete   bool
	Exclusive    bool
	SingleActive bool

	MessageTTLMs   int64 // None: for ever
	ExpiresMs      int64 // None: never; the queue is deleted after being unused this long
	MaxLength      int64 // ready messages; None: no limit
	MaxLengthBytes int64
	Overflow       Overflow
	MaxPriority    uint8 // 0: no priorities
	DeliveryLimit  int64 // failed deliveries; None: no limit

	DeadLetter         bool // has a dead-letter exchange
	DeadLetterExchange string
	DeadLetterKeySet   bool
	DeadLetterKey      string
	AtLeastOnce        bool // dead letters are kept until their targets accept them

	ConsumerTimeoutMs int64 // None: no timeout
	Retry             RetryKind
	RetryMinMs        int64
	RetryMaxMs        int64

	Dedup      bool // rejects messages whose deduplication key is already in the queue
	DedupSize  int64
	DedupTTLMs int64

	MaxAgeMs      int64  // streams; None: no limit
	SegmentBytes  int64  // streams
	FilterSize    int64  // streams
	RelayExchange string // the exchange whose hidden queue this is: a relay, or a history
}

// DefaultConfig is a classic queue without limits.
func DefaultConfig() Config {
	return Config{
		MessageTTLMs: None, ExpiresMs: None, MaxLength: None, MaxLengthBytes: None, DeliveryLimit: None,
		ConsumerTimeoutMs: None, MaxAgeMs: None, DedupSize: None, DedupTTLMs: None,
	}
}

// Config is encoded as its differences from DefaultConfig: a count, then the tag, length and value of each. Readers skip unknown tags, so a
// tag is never reused.
const configFields = 28

// field is one member of Config with its tag.
type field struct {
	tag    uint8
	number *int64
	small  *uint8
	flag   *bool
	text   *string
}

func (c *Config) fields() [configFields]field {
	return [...]field{
		{tag: 1, small: (*uint8)(&c.Type)},
		{tag: 2, flag: &c.Durable},
		{tag: 3, flag: &c.AutoDelete},
		{tag: 4, flag: &c.Exclusive},
		{tag: 5, flag: &c.SingleActive},
		{tag: 6, number: &c.MessageTTLMs},
		{tag: 7, number: &c.ExpiresMs},
		{tag: 8, number: &c.MaxLength},
		{tag: 9, number: &c.MaxLengthBytes},
		{tag: 10, small: (*uint8)(&c.Overflow)},
		{tag: 11, small: &c.MaxPriority},
		{tag: 12, number: &c.DeliveryLimit},
		{tag: 13, flag: &c.DeadLetter},
		{tag: 14, text: &c.DeadLetterExchange},
		{tag: 15, flag: &c.DeadLetterKeySet},
		{tag: 16, text: &c.DeadLetterKey},
		{tag: 17, flag: &c.AtLeastOnce},
		{tag: 18, number: &c.ConsumerTimeoutMs},
		{tag: 19, small: (*uint8)(&c.Retry)},
		{tag: 20, number: &c.RetryMinMs},
		{tag: 21, number: &c.RetryMaxMs},
		{tag: 22, flag: &c.Dedup},
		{tag: 23, number: &c.DedupSize},
		{tag: 24, number: &c.DedupTTLMs},
		{tag: 25, number: &c.MaxAgeMs},
		{tag: 26, number: &c.SegmentBytes},
		{tag: 27, number: &c.FilterSize},
		{tag: 28, text: &c.RelayExchange},
	}
}

func (f *field) equals(with *field) bool {
	switch {
	case f.number != nil:
		return *f.number == *with.number
	case f.small != nil:
		return *f.small == *with.small
	case f.flag != nil:
		return *f.flag == *with.flag
	default:
		return *f.text == *with.text
	}
}

func (f *field) append(dst []byte) []byte {
	switch {
	case f.number != nil:
		return le.AppendUint64(dst, uint64(*f.number))
	case f.small != nil:
		return append(dst, *f.small)
	case f.flag != nil && *f.flag:
		return append(dst, 1)
	case f.flag != nil:
		return append(dst, 0)
	default:
		return append(dst, *f.text...)
	}
}

func (f field) set(value []byte) {
	switch {
	case f.number != nil && len(value) == 8:
		*f.number = int64(le.Uint64(value))
	case f.small != nil && len(value) == 1:
		*f.small = value[0]
	case f.flag != nil && len(value) == 1:
		*f.flag = value[0] != 0
	case f.text != nil:
		*f.text = string(value)
	}
}

func (c *Config) append(dst []byte) []byte {
	plain := DefaultConfig()
	mine, theirs := c.fields(), plain.fields()
	at := len(dst)
	dst = append(dst, 0)
	for i := range mine {
		if f := &mine[i]; !f.equals(&theirs[i]) {
			value := len(dst) + 5
			dst = f.append(append(dst, f.tag, 0, 0, 0, 0))
			le.PutUint32(dst[value-4:], uint32(len(dst)-value))
			dst[at]++
		}
	}
	return dst
}

func (c *Config) code(w *codec.Codec) {
	if !w.Reading {
		w.Data = c.append(w.Data)
		return
	}
	*c = DefaultConfig()
	fields := c.fields()
	var n, tag uint8
	for w.Int8(&n); n > 0; n-- {
		w.Int8(&tag)
		value := w.Take(w.Count(0))
		for _, f := range fields {
			if f.tag == tag && !w.Bad {
				f.set(value)
			}
		}
	}
}
