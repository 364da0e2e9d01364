package queue

// SessionKey names a session in the cluster.
type SessionKey struct{ Node, Session uint64 }

// NodeRecord is the Session of a per-node record. Its last batch number counts how often all of the node's sessions were ended because the
// node was presumed dead. A node that reattaches compares the count to detect that its sessions were dropped.
const NodeRecord = 0

// Forwarders is the Node in the keys of forwarders. There is one forwarder per queue, on whichever node leads it. Their duplicates are
// detected by letter number; their batch numbers only identify which batches were applied.
const Forwarders = 1<<63 - 1

// Kind is the type of an effect.
type Kind uint8

// The closed set of effects.
const (
	// Deliver: Count messages for Consumer, numbered from Number. They are stored in entry Index from Offset on, Stride bytes apart.
	Deliver Kind = iota + 1
	// Confirm: the messages Number..Number+Count-1 of Channel are in all their queues here.
	Confirm
	// Refuse: the same messages were refused by a queue.
	Refuse
	// Answer: a Request has completed with Outcome. Ready is a message count. An Answer that names a Consumer is ordered after that consumer's deliveries.
	Answer
	// Got: the answer to a Get that found a message, described as in Deliver. Ready is the number of messages left.
	Got
	// Cancelled: Consumer has lost its queue, or has exceeded its ack timeout (Outcome TimedOut). A group also sends it, with Outcome
	// Empty, to a consumer that is still attached but to which it can deliver nothing more; that consumer must be detached.
	Cancelled
	// DeadLetters: Queue has dead letters to forward; Set.Outbox lists them.
	DeadLetters
	// Gone: Queue has deleted itself (Outcome is the reason); its metadata must be removed too.
	Gone
	// Unknown: messages are parked for Queue, which is not in the machine. The leader must declare it, or delete it if it does not exist.
	Unknown
	// Applied: the batch Number of the session has taken effect. With the Outcome NoQueue, it was lost with its group.
	Applied
	// WakeAt: a Tick is wanted at log time Number.
	WakeAt
	// Resumed: the deliveries to Consumer are complete again from Number on. Ready is the bytes that are resent plus those left in its window.
	Resumed
	// NodeDown: all sessions of the node Number were ended.
	NodeDown
	// Active: Consumer became (Count 1) or ceased to be (Count 0) the single active one.
	Active
	// DontWait: the session need not wait for batches that the group has not applied. It comes from the route to a group that has been
	// leaderless for too long, not from the machine.
	DontWait
	// Work: Queue has a job that can proceed; Set.NextJob returns it.
	Work
	// Forgotten: the group presumed the session's node dead, and drops what the session submits. It comes from the route, after the answers
	// that the route makes on the group's behalf. Those answers must not reach any client.
	Forgotten
)

// Outcome is how a request ended.
type Outcome uint8

// Outcomes.
const (
	Done Outcome = iota
	Empty
	NoQueue
	InUse
	NotEmpty
	ExclusiveUse // blocked by an exclusive consumer
	SingleActive // basic.get is not allowed on a queue with a single active consumer
	Unused       // auto-delete: the last consumer left
	Expired      // unused for longer than its expiry time
	TimedOut     // the consumer exceeded its ack timeout; Number is the timeout in milliseconds
	Unavailable  // the group has no leader: the request was rejected before it got there
)

// Effect is an action that the machine asks for. Kind determines which fields are set.
type Effect struct {
	Kind        Kind
	Outcome     Outcome
	Redelivered bool // for Confirm and Refuse: a repeated answer, for a batch that was already applied
	NoAck       bool
	Stream      bool // a delivery from a stream: Ready is the offset of the first message
	To          SessionKey
	Queue       ID
	Consumer    uint32
	Request     uint32
	Channel     uint16
	Number      uint64
	Count       uint32
	Index       uint64
	Offset      uint32
	Stride      uint32
	Deliveries  uint32
	Acquired    uint32
	Ready       uint64
}
