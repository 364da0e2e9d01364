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

// Action is something that a core wants done.
type Action struct {
	Kind     Kind
	Timer    Timer
	Node     uint64
	Epoch    uint64
	Number   uint64 // of the timer; for HandIn, which of all batches of the Client it is
	Batch    oplog.Batch
	Session  queue.SessionKey
	Sessions []group.ResumingSession
	Events   []group.Event
	Bytes    int
	After    time.Duration
	News     *News
}

// Kind says what an Action asks for.
type Kind byte

// What a Client wants done. What is for Node under an Epoch may fail: see Failed.
const (
	HandIn  Kind = iota + 1 // give the leader Batch
	Ask                     // ask Node to be the leader, for Sessions: it answers with Client.Attached or Client.Refused
	Resume                  // have the leader say again what the consumers of Sessions lack
	Taken                   // tell the leader that Session has taken Bytes
	Release                 // tell the leader that nothing is to be kept for Session any more
	Search                  // call Client.Search, with the facts as they are then
	Watch                   // call Client.HasRoom once Session has room
	Tell                    // give Events to Session, which is of this node
	Wait                    // call TimeOut with Number once After has passed, and stop the Timer that ran before
	Stop                    // stop Timer
	Report                  // say News in the log
)

// What a Server wants done beside Wait. What the group is given under an Epoch may fail: see Failed.
const (
	Propose Kind = iota + Report + 1 // give the group Batch, which came from Node
	Attach                           // have the group say again what Sessions lack, once Server.Attach agrees
	Refuse                           // tell Node that it is not attached, and who leads
	Wake                             // tell the group that Session has room
)

// Timer names a timer of a core.
type Timer byte

// The timers.
const (
	Pause    Timer = iota // until somebody is asked again
	Answer                // for the answer of who was asked
	Patience              // until what is new is refused
	Timers
	Barrier = Timers // for newer metadata: any number of them run
)

// actions is what a core has decided and nobody has taken yet.
type actions []Action

// Take returns what is to be done, in order, in exchange for memory to note more.
func (a *actions) Take(memory []Action) []Action {
	taken := *a
	*a = memory[:0]
	return taken
}

func (a *actions) do(one Action) { *a = append(*a, one) }

// asProposed sorts the batches that are to be handed in, from an action on, as they were proposed. Other actions come behind them.
func (a *actions) asProposed(from int) {
	place := func(one *Action) uint64 {
		if one.Kind == HandIn {
			return one.Number
		}
		return math.MaxUint64
	}
	slices.SortStableFunc((*a)[from:], func(x, y Action) int { return cmp.Compare(place(&x), place(&y)) })
}

// forget takes out what is for a node under an epoch.
func (a *actions) forget(node, epoch uint64) {
	*a = slices.DeleteFunc(*a, func(one Action) bool { return one.follows(node, epoch) })
}

// Failed takes out of a list what must not be done any more, because something before it has failed that was for a node under an epoch.
func Failed(list []Action, node, epoch uint64) {
	for i := range list {
		if list[i].follows(node, epoch) {
			list[i] = Action{}
		}
	}
}

// follows reports whether an action may only be done if what was before it, for the same node under the same epoch, was.
func (a *Action) follows(node, epoch uint64) bool {
	ordered := a.Kind >= HandIn && a.Kind <= Release || a.Kind == Propose || a.Kind == Attach
	return ordered && a.Node == node && a.Epoch == epoch
}
