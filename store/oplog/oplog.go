// Package oplog is the contract of an ordered log of commands, and its simplest implementation, Direct.
//
// A log orders the batches that sessions propose for one group of queues and applies them to the group's Machine, one entry after another,
// on one goroutine. It is also the message store: an entry stays readable for as long as the machine reports some of its bytes as live. The
// package knows nothing of queues: a batch is bytes.
//
// In use:
//  1. Host.Open returns a Log for a group and starts to drive the group's Machine.
//  2. Propose submits a batch. The log merges the waiting batches into an Entry and orders it.
//  3. Machine.Apply receives the entry, changes its state, and calls Log.Account with the bytes that became live or dead.
//  4. Read returns the bytes of a live Span, also after a restart.
//  5. The log frees entries without live bytes, and packs sparse ones.
package oplog

import (
	"errors"
	"io"
)

// ErrClosed is returned by a log that was closed.
var ErrClosed = errors.New("oplog: log is closed")

// ErrNotLeading is returned by Propose on a member that does not lead its group: the batch was not accepted.
var ErrNotLeading = errors.New("oplog: this node does not lead the group")

// ErrGone is returned by Read for bytes that are not there: they were released, or never written.
var ErrGone = errors.New("oplog: no such bytes in the log")

// ErrDamaged is returned, wrapped, by a log whose stored bytes differ from what was written. The log stops serving, unless the error is also ErrPartly.
var ErrDamaged = errors.New("the log of the group is damaged")

// ErrOutdated is the ErrDamaged of a copy that is given up for lack of space. It is no sign of a faulty disk.
var ErrOutdated error = outdatedError{}

type outdatedError struct{}

func (outdatedError) Error() string {
	return "the copy is outdated, and the disk has no room for what it lacks"
}

func (outdatedError) Unwrap() error { return ErrDamaged }

// ErrPartly accompanies ErrDamaged in Log.Damage when the log keeps serving its intact data, because no other member has a copy.
var ErrPartly = errors.New("some of what is stored cannot be read, and the rest is served")

// Origin identifies the sender of a batch. The answer goes back to it, and a batch whose Origin was already applied is not applied again,
// so a retry after a leader change is harmless. Seq counts the batches of one session for one group from 1.
type Origin struct{ Node, Session, Seq uint64 }

// Batch is the encoded commands that one session has for this group after one burst.
type Batch struct {
	From Origin
	At   uint32 // where Data begins in its entry; set by the log
	// Deferrable means that no client waits for the batch. A log may delay it for some milliseconds, without reordering it, so that it
	// shares the sync of a later one. The flag is not stored.
	Deferrable bool
	// Early means that the batch may be lost in a crash. A log without other nodes may apply an entry that has only such batches before it
	// is on the disk, once all earlier entries are. It is synced within some milliseconds. The flag is not stored.
	Early bool
	// Borrowed means that Data is memory of package scratch. A log that has accepted and copied the batch returns the memory there.
	Borrowed bool
	Data     []byte
}

// Entry is one committed item of the log: the batches that were waiting when the log was ready for more. The address of each byte, (Index,
// offset in Data), never changes.
type Entry struct {
	Index uint64
	// Time is the leader's clock in milliseconds since the epoch, never less than in the entry before; a machine has no
	// other clock.
	Time    int64
	Data    []byte // all bytes of the entry, as stored
	Batches []Batch
}

// Span is a range of an entry's Data.
type Span struct {
	Index          uint64
	Offset, Length uint32
	// Discount is how many of these bytes were reported to Discounter.Discount. Only Machine.Live sets it.
	Discount uint32
}

// Machine is the state machine of a group. Entries are applied to it on one goroutine, in index order, each once.
type Machine interface {
	Apply(entries []Entry)
	// Lead notifies the machine whether this member leads. Effects are performed only while it does.
	Lead(leading bool)
	Snapshot(w io.Writer) error
	// Restore replaces the state. It does not call Account: the log calls Live instead. After an error the machine is unusable.
	Restore(r io.Reader) error
	// Live visits the live spans in entries from <= index < to, in any order. Their lengths add up to what was reported to Account: a span
	// that several queues share is visited several times, possibly in pieces.
	Live(from, to uint64, visit func(Span))
}

// Reader reads bytes that were live when it was created, concurrently with the machine. It also returns the log time of their entry; 0 if
// unknown. Bytes that have died since may yield ErrGone. Damage has the same effect as in Log.Read. The caller owns the bytes. Only one
// goroutine at a time may use it.
type Reader func(Span) (data []byte, timeMs int64, err error)

// Log orders the commands of one group.
type Log interface {
	// Propose submits a batch, which is handed over. A nil error means only that it was accepted; Apply shows that it took effect. In a
	// group with other members, nothing is accepted until the machine is notified through Lead, so that the machine can propose first.
	Propose(b Batch) error
	// Read returns the bytes of a live span, or of several adjacent ones. Bytes that die during Apply can be read until that Apply returns.
	// The bytes stay valid, and must not be modified. ErrDamaged from a log that keeps serving means that no member has them; together with
	// ErrGone, a part of the span may still be there. Only from the machine's goroutine.
	Read(s Span) ([]byte, error)
	// Near is Read restricted to memory; ok reports whether the bytes were there. Only from the machine's goroutine.
	Near(s Span) (data []byte, ok bool)
	// Reader returns a Reader of the data on the disk, for another goroutine; nil if everything is in memory. Only from the machine's goroutine.
	Reader() Reader
	// Now returns the log's time, in milliseconds since the epoch: approximately that of the next entry.
	Now() int64
	// Account adds to the live bytes of an entry, or subtracts if bytes is negative. Only from the machine's goroutine. Bytes that die
	// during Machine.Apply can be read, and made live again, until it returns.
	Account(index uint64, bytes int64)
	// Damage returns the known damage to the stored data, or nil. A damaged log rejects proposals, unless the error is ErrPartly. From any goroutine.
	Damage() error
	// Do runs f on the machine's goroutine, between entries. It does not block.
	Do(f func()) error
	Close() error
}

// Discounter is a Log that wants to know which live bytes are counted more than once. It could not tell otherwise whether an entry that many
// queues refer to is mostly dead.
type Discounter interface {
	// Discount adds to the part of an entry's live bytes that other queues are expected to count too, or subtracts from it. It is an estimate
	// that affects only when space is freed. Only from the machine's goroutine, while Log.Account may be called for the entry.
	Discount(index uint64, bytes int64)
}

// Renewer is a Log that keeps its entries on the disk, and can rewrite their live bytes.
type Renewer interface {
	// Renew walks all entries applied so far, a few at a time, interleaved with the log's other work. change receives the live bytes of
	// each, span by span, with adjacent spans merged. It may overwrite them in place, and reports whether it did. It is called on the
	// machine's goroutine, as is done at the end, with an error if some bytes were not visited.
	Renew(change func(data []byte) (changed bool), done func(error)) error
}

// Host opens logs. members are node ids, and matter only when this node opens a group of which it has nothing stored. The group then begins
// with these members, which include this node, and all of them must pass the same list; a log of one member has no peers. With no members,
// the node joins a group that others have begun: it follows, without a vote, until the group's leader adds it and sends it a snapshot. From
// then on the log itself knows its members.
type Host interface {
	Open(group uint64, members []uint64, m Machine) (Log, error)
}
