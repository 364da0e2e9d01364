package queue

import (
	"math"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/store/format"
)

// ID names a queue's machine. It is given once, when the queue is declared, and never again.
type ID uint64

// Op says which command it is.
type Op uint8

// The commands. Numbers are on disk and on the wire: they are never given again.
const (
	OpDeclare Op = iota + 1
	OpDelete
	OpPurge
	OpPublish
	OpAttach
	OpDetach
	OpCredit
	OpSettle
	OpReturn
	OpReject
	OpGet
	OpDown
	OpTick
	OpConfigure
	OpForwarded
	OpLeave
	OpAdjust
	OpKnows
	OpRaise
	OpHeard
	OpUnsent
	OpIdentify
	OpMeter
	OpCharge
	OpFiled
	OpStartJob
	OpSetJob
	OpMove
	OpTakeBack
	OpBegan
	OpSettleEarly
	OpKeep
	OpExtend
	OpConfigured
	OpTakeOver
)

// commandVersion is the form in which commands are written. Older forms stay readable.
const commandVersion = 1

// commandHead is op, version and the length of what follows.
const commandHead = 6

// Command is one of the closed set below, or a publish, which Batch.Publish writes.
type Command interface {
	op() Op
	code(w *codec.Codec) // lists its fields, in the order of their bytes
	apply(s *Set)        // does what it says, the first time that it comes
}

// Declare makes a queue. One that exists is left as it is; if it is a classic one, that counts as a sign of use.
type Declare struct {
	Queue   ID
	Request uint32 // answered with a Reply, if not 0
	VHost   string
	Name    string
	Config  Config
}

// Configure replaces the configuration of a queue, but for what its declaration alone decides: a policy changed.
type Configure struct {
	Queue  ID
	Config Config
}

// Configured says that the queues are now configured as the metadata of a revision say. From format.V3 on.
type Configured struct{ Revision int64 }

// Delete removes a queue and what it holds; nothing is dead-lettered.
type Delete struct {
	Queue    ID
	Request  uint32
	IfUnused bool
	IfEmpty  bool
}

// Purge drops the ready messages, and dead letters that wait for their targets.
type Purge struct {
	Queue   ID
	Request uint32
}

// Attach adds a consumer. Its number must be free: consumers and holders share the numbers of a session.
type Attach struct {
	Queue     ID
	Consumer  uint32 // the session's number for it
	Request   uint32
	Channel   uint16
	Prefetch  uint32 // unacked messages at a time; 0: no limit
	Window    uint32 // bytes on their way to the session at a time
	NoAck     bool
	Automatic bool // the session acknowledges in its client's place, what it has sent; not with NoAck. From format.V3 on
	Exclusive bool
	Priority  int64
	TimeoutMs int64 // for an acknowledgement; 0: the queue's
	Tag       string
	Arguments []byte // the raw table, for whoever lists consumers

	From       StreamOffset // where a stream's reader begins
	Filters    []uint32     // hashes of the filter values it takes; none: all
	Unfiltered bool         // with Filters: it takes messages without a value too
}

// OffsetKind says how a reader's first offset is meant.
type OffsetKind uint8

// Kinds of offsets, RabbitMQ's x-stream-offset.
const (
	OffsetNext     OffsetKind = iota // what comes from now on
	OffsetFirst                      // the oldest there is
	OffsetLast                       // what came last
	OffsetAbsolute                   // Value, or the next there is once it is reached
	OffsetTime                       // what came at or after Value, milliseconds since the epoch
	OffsetAgo                        // what came in the last Value milliseconds
)

// StreamOffset is where a stream's reader begins.
type StreamOffset struct {
	Kind  OffsetKind
	Value int64
}

// Detach removes a consumer; its unacked messages stay unacked.
type Detach struct {
	Consumer uint32
	Request  uint32
}

// Credit says that bytes have left the session's socket.
type Credit struct {
	Consumer uint32
	Bytes    uint32
}

// Settle acknowledges the deliveries From..To of a consumer.
type Settle struct {
	Consumer uint32
	From, To uint64
}

// Cause says why a message is returned or rejected.
type Cause uint8

// Causes. The difference shows in delivery counts and in the redelivered flag of a dead letter.
const (
	CauseNack        Cause = iota + 1 // basic.nack
	CauseReject                       // basic.reject
	CauseRecover                      // basic.recover
	CauseClosed                       // the channel or connection is gone
	CauseUndelivered                  // never left the session
	CauseTimeout                      // the consumer was too slow
	CauseLost                         // the session's node is gone
)

// Return puts the deliveries From..To of a consumer back.
type Return struct {
	Consumer uint32
	From, To uint64
	Cause    Cause
}

// Reject takes the deliveries From..To of a consumer out of the queue as failed: they are dead letters.
type Reject struct {
	Consumer uint32
	From, To uint64
	Cause    Cause
}

// Get takes one message for a holder, which is a consumer that only ever gets.
type Get struct {
	Queue    ID
	Consumer uint32 // the session's number for the holder, which is for this queue alone
	Request  uint32
	Channel  uint16
	NoAck    bool

	Automatic bool // see Attach
}

// Down says that the sessions First..Last of a node are gone.
type Down struct {
	Node        uint64
	First, Last uint64
	Lost        bool // with their node: that is not the consumers' failure, and from format.V3 on no reason to delete a durable queue
	Outlived    bool // lost, and the other nodes went on: then a queue goes with its last consumer all the same, as in RabbitMQ
	Request     uint32
}

// Leave says that a channel of the session is gone, with all consumers on it and all they hold.
type Leave struct {
	Channel uint16
	Request uint32
	Seen    []Seen // what is not listed was never delivered
}

// Seen says up to which delivery a consumer's messages have left the session.
type Seen struct {
	Consumer uint32
	Number   uint64
}

// Adjust changes how many unacked messages a consumer may have; 0: no limit.
type Adjust struct {
	Consumer uint32
	Prefetch uint32
}

// Keep changes a consumer with NoAck into one with Automatic: its queue keeps what it gives it until the session has sent it. From format.V3 on.
type Keep struct{ Consumer uint32 }

// Knows says that whoever hands in what follows has metadata of a revision that the leader's may not have.
type Knows struct{ Revision uint64 }

// Raise brings the machine to a format: from here on it computes, and writes snapshots, as versions do that know it. Every node of
// the group has to know it. The machine never goes back.
type Raise struct{ Format format.Version }

// Heard says that the session keeps what it hands in until it is answered, and may hand it in again; and that it has heard all
// answers to its batches up to a number. From format.V3 on.
type Heard struct{ Seq uint64 }

// Unsent says which messages of its producer a session has refused before they came to any group, all of them. They have not
// arrived, though later ones come. From format.V3 on.
type Unsent struct{ Numbers Numbers }

// Tick lets time pass.
type Tick struct{}

// Forwarded says that the dead letters From..To of a queue are where they belong.
type Forwarded struct {
	Queue    ID
	From, To uint64
}

// Began is the first that a group's new leader says, in front of everything else in its entry: nobody could use the queues before. A broker that
// starts or stops says it with each Tick. From format.V3 on.
type Began struct{}

// TakeOver is what a new leader says once, before it declares anything: it may be the first of a group that has lost its log, or the end of it.
// From format.V3 on.
type TakeOver struct{}

// Extend lets a queue of any type count as used for the next Ms milliseconds, in which nobody can use it. From format.V3 on.
type Extend struct {
	Queue ID
	Ms    uint32
}

// Everything is the highest delivery number, for ranges.
const Everything = math.MaxUint64
