package queue

import (
	"math"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/store/format"
)

// ID identifies a queue in the machine. It is assigned when the queue is declared, and never reused.
type ID uint64

// Op identifies the type of a command.
type Op uint8

// The commands. The numbers are stored on disk and sent on the wire, and are never reused.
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
	OpLag
	OpRestarted
	OpEra
	OpDownEarly
)

// commandVersion is the encoding version in which commands are written. Older versions stay readable.
const commandVersion = 1

// commandHead is the size of a command's header: op, version and payload length.
const commandHead = 6

// Command is one of the closed set below, or a publish, which Batch.Publish writes.
type Command interface {
	op() Op
	code(w *codec.Codec) // lists its fields in wire order
	apply(s *Set)        // executes it; not called for a resubmitted batch that was already applied
}

// Declare creates a queue. An existing queue is left unchanged; for a classic queue the declaration counts as use.
type Declare struct {
	Queue   ID
	Request uint32 // answered with a Reply, if not 0
	VHost   string
	Name    string
	Config  Config
}

// Configure replaces the configuration of a queue after a policy change, except for the settings that only its declaration decides.
type Configure struct {
	Queue  ID
	Config Config
}

// Configured records that the queues are configured according to a revision of the metadata. From format.V3 on.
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
	Window    uint32 // bytes in flight to the session at a time
	NoAck     bool
	Automatic bool // the session acks each message on the client's behalf once it is sent; not with NoAck. From format.V3 on
	Exclusive bool
	Priority  int64
	TimeoutMs int64 // ack timeout; 0: the queue's
	Tag       string
	Arguments []byte // the raw table, for consumer listings

	From       StreamOffset // where a stream's reader begins
	Filters    []uint32     // hashes of the filter values it takes; none: all
	Unfiltered bool         // with Filters: it also takes messages without a filter value
}

// OffsetKind specifies how a reader's first offset is interpreted.
type OffsetKind uint8

// Kinds of offsets, RabbitMQ's x-stream-offset.
const (
	OffsetNext     OffsetKind = iota // only new messages
	OffsetFirst                      // the oldest message
	OffsetLast                       // the messages of the latest entry
	OffsetAbsolute                   // offset Value, or the next existing one; waits until it is reached
	OffsetTime                       // messages that arrived at or after Value, in milliseconds since the epoch
	OffsetAgo                        // messages that arrived in the last Value milliseconds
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

// Credit replenishes a consumer's window by bytes that the session has written to its socket.
type Credit struct {
	Consumer uint32
	Bytes    uint32
}

// Settle acknowledges the deliveries From..To of a consumer.
type Settle struct {
	Consumer uint32
	From, To uint64
}

// Cause is the reason why a message is returned or rejected.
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

// Return requeues the deliveries From..To of a consumer.
type Return struct {
	Consumer uint32
	From, To uint64
	Cause    Cause
}

// Reject removes the deliveries From..To of a consumer from the queue as failed, and dead-letters them.
type Reject struct {
	Consumer uint32
	From, To uint64
	Cause    Cause
}

// Get takes one message for a holder: a pseudo-consumer that holds the messages fetched with basic.get.
type Get struct {
	Queue    ID
	Consumer uint32 // the session's number for the holder, which serves this queue only
	Request  uint32
	Channel  uint16
	NoAck    bool

	Automatic bool // see Attach
	// Early says that the session's gets from this queue may be applied before they are on the disk: see early.go. It is for classic
	// queues, and excludes NoAck and Automatic. From format.V3 on.
	Early bool
}

// Down reports that the sessions First..Last of a node are gone.
type Down struct {
	Node        uint64
	First, Last uint64
	Lost        bool // gone with their node: not a consumer failure, and from format.V3 on no reason to auto-delete a durable queue
	Outlived    bool // lost while the other nodes kept running: auto-delete then applies after all, as in RabbitMQ
	Request     uint32
}

// Leave reports that a channel of the session has closed. Its consumers are removed and their unacked messages requeued.
type Leave struct {
	Channel uint16
	Request uint32
	Seen    []Seen // deliveries that are not listed never left the session
}

// Seen is the last delivery of a consumer that has left the session.
type Seen struct {
	Consumer uint32
	Number   uint64
}

// Adjust changes how many unacked messages a consumer may have; 0: no limit.
type Adjust struct {
	Consumer uint32
	Prefetch uint32
}

// Keep switches a consumer from NoAck to Automatic, so that the queue keeps each delivery until the session has sent it. From format.V3 on.
type Keep struct{ Consumer uint32 }

// Knows reports that the sender of the following commands has a metadata revision that the leader may not have yet.
type Knows struct{ Revision uint64 }

// Raise upgrades the machine to a format: from this command on, it computes and writes snapshots according to that format. Every node of
// the group must support it. The machine is never downgraded.
type Raise struct{ Format format.Version }

// Heard reports that the session keeps its batches until they are answered and may resubmit them, and that it has received all answers to
// its batches up to Seq. From format.V3 on.
type Heard struct{ Seq uint64 }

// Unsent lists all sequence numbers of the session's producer that the session rejected before they reached any group. Those messages have
// not arrived, even though later ones do. From format.V3 on.
type Unsent struct{ Numbers Numbers }

// Tick advances the log time.
type Tick struct{}

// Forwarded reports that the dead letters From..To of a queue have reached their targets.
type Forwarded struct {
	Queue    ID
	From, To uint64
}

// Began is the first command of a group's new leader and comes first in its entry. It marks the end of a period in which the queues could
// not be used. A broker that is starting or stopping sends it with each Tick. From format.V3 on.
type Began struct{}

// TakeOver is proposed once by a new leader, before it declares anything, because the group may have lost its log or the log's tail. From format.V3 on.
type TakeOver struct{}

// Extend makes a queue of any type count as used for the next Ms milliseconds, during which clients cannot use it. From format.V3 on.
type Extend struct {
	Queue ID
	Ms    uint32
}

// Everything is the highest delivery number, for ranges.
const Everything = math.MaxUint64
