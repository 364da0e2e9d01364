package attach

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// Action is something that a core asks its driver to do.
type Action struct {
	Kind     Kind
	Timer    Timer
	Node     uint64
	Epoch    uint64
	Number   uint64 // of the timer; for HandIn, the batch's position among all of the Client's batches
	Batch    oplog.Batch
	Session  queue.SessionKey
	Sessions []group.ResumingSession
	Events   []group.Event
	Bytes    int
	After    time.Duration
	News     *News
}

// Kind is the type of an Action.
type Kind byte

// The actions of a Client. Those addressed to Node under an Epoch may fail: see Failed.
const (
	HandIn  Kind = iota + 1 // submit Batch to the leader
	Ask                     // ask Node to attach Sessions as the leader; the reply goes to Client.Attached or Client.Refused
	Resume                  // have the leader resend what the consumers of Sessions have missed
	Taken                   // report to the leader that Session has consumed Bytes
	Release                 // notify the leader that it can drop its state for Session
	Search                  // call Client.Search with the Facts current at that time
	Watch                   // call Client.HasRoom once Session has capacity
	Tell                    // post Events to Session, which is on this node
	Wait                    // call TimeOut with Number after After, and stop the previous Timer of that kind
	Stop                    // stop Timer
	Report                  // log News
)

// The actions of a Server, in addition to Wait. Those submitted to the group under an Epoch may fail: see Failed.
const (
	Propose Kind = iota + Report + 1 // submit Batch, which came from Node, to the group
	Attach                           // have the group resend what Sessions have missed, once Server.Attach agrees
	Refuse                           // notify Node that it is not attached, and of who leads
	Wake                             // notify the group that Session has capacity
)

// Timer names a timer of a core.
type Timer byte

// The timers.
const (
	Pause    Timer = iota // until the next attempt to attach
	Answer                // for the candidate's answer
	Patience              // until new work is rejected
	Timers
	Barrier = Timers // for newer metadata; any number of these may run
)

// actions is the actions that a core has decided on and the driver has not taken yet.
type actions []Action

// Take returns the pending actions in order, and keeps memory as the buffer for further ones.
func (a *actions) Take(memory []Action) []Action {
	taken := *a
	*a = memory[:0]
	return taken
}

func (a *actions) do(one Action) { *a = append(*a, one) }

// asProposed sorts the HandIn actions, starting at from, into the order in which their batches were proposed. Other actions come after them.
func (a *actions) asProposed(from int) {
	place := func(one *Action) uint64 {
		if one.Kind == HandIn {
			return one.Number
		}
		return math.MaxUint64
	}
	slices.SortStableFunc((*a)[from:], func(x, y Action) int { return cmp.Compare(place(&x), place(&y)) })
}

// forget removes the ordered actions for a node under an epoch.
func (a *actions) forget(node, epoch uint64) {
	*a = slices.DeleteFunc(*a, func(one Action) bool { return one.follows(node, epoch) })
}

// Failed clears the actions in list that must be skipped because an earlier action for that node and epoch has failed.
func Failed(list []Action, node, epoch uint64) {
	for i := range list {
		if list[i].follows(node, epoch) {
			list[i] = Action{}
		}
	}
}

// follows reports whether an action depends on the success of earlier actions for the given node and epoch.
func (a *Action) follows(node, epoch uint64) bool {
	ordered := a.Kind >= HandIn && a.Kind <= Release || a.Kind == Propose || a.Kind == Attach
	return ordered && a.Node == node && a.Epoch == epoch
}
