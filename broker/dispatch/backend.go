package dispatch

import (
	"bytes"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/scratch"
)

// Backend is a backend group as a session of a frontend sees it, on whichever node the group is led. The whole system is described by two
// verbs:
//
//	SendMessage     basic.publish: a message for queues of the group; the answer, queue.Confirm, says that it is kept, queue.Refuse
//	                that it is not
//	ReceiveMessage  basic.get: the next message of a queue; the answer is queue.Got, or queue.Answer if there is none
//
// Everything else is a command that stands beside them, and goes through Do: queue.Attach and queue.Detach for basic.consume and
// basic.cancel, with queue.Deliver as the answers; queue.Settle, queue.Return and queue.Reject for acknowledgements; queue.Leave and queue.Down for
// the end of a channel and of a connection.
//
// What is said is gathered, and handed in by Door.Flush at the end of a burst. Answers reach the session's group.Inbox.
type Backend struct {
	group  uint64
	handle Handle
	flight *limits.Pool // of all sessions; nil: nobody counts it
	local  bool         // its log is on this node: nobody keeps a batch to hand it in again
	batch  queue.Batch
	usual  int // bytes that the next batch may need
	open   bool
	seq    uint64
	sizes  []int // of the batches seq-len(sizes)+1..seq, which are not applied yet; 0 if the session does not wait for one
	used   int   // their sum
	behind []behind
	told   int // the version of unsent that the group knows

	deferrable int  // bytes of batch that nobody waits for
	deferred   bool // nobody waited for the last batch
	early      int  // bytes of batch that may be applied ahead of the disk
	unsynced   bool // the last batch may have been
	identified bool // the group knows who pays
}

// SendMessage gives the group a message for some of its queues. number is the channel's count of the message if it is to be confirmed,
// else 0. The queues are borrowed until Flush, the message only until this returns.
func (b *Backend) SendMessage(channel uint16, number uint64, queues []queue.ID, m *message.Message) {
	b.batch.Publish(channel, number, queues, m)
}

// ReceiveMessage asks the group for the next message of a queue.
func (b *Backend) ReceiveMessage(next *queue.Get) { b.batch.Add(next) }

// Do gives the group another command.
func (b *Backend) Do(c queue.Command) { b.batch.Add(c) }

// DoAll gives the group the commands of a batch. They take effect as a whole.
func (b *Backend) DoAll(commands *queue.Batch) { b.batch.Append(commands) }

// Lenience is what a log may do with a command beyond the usual. It may do so with a batch if all its commands allow it.
type Lenience struct {
	Deferrable bool // see oplog.Batch
	Early      bool // the same
}

// DoLeniently is Do for a command that nobody waits for, or that need not wait for the disk.
func (b *Backend) DoLeniently(c queue.Command, allowed Lenience) {
	before := b.batch.Len()
	b.batch.Add(c)
	if allowed.Deferrable {
		b.deferrable += b.batch.Len() - before
	}
	if allowed.Early {
		b.early += b.batch.Len() - before
	}
}

// lendFrom is from which size batches are made in borrowed memory. A smaller one keeps its memory for the next, and is copied.
const lendFrom = 16 << 10

// take empties the batch, and gives its bytes away. A log on this node copies them anyway, so it gets borrowed memory as it is.
func (b *Backend) take() (data []byte, borrowed bool) {
	memory := b.batch.Bytes()
	most := Window
	if b.local {
		most = scratch.Most
	}
	b.usual = min(max(len(memory), b.usual-b.usual/4), most)
	if cap(memory) < lendFrom {
		b.batch.Reset()
		return bytes.Clone(memory), false
	}
	b.batch = queue.Batch{}
	switch {
	case b.local && len(memory) >= cap(memory)/4 && len(memory) <= most:
		return memory, true
	case len(memory) > Window: // too much to copy
		return memory, false
	}
	data = bytes.Clone(memory)
	scratch.Put(memory)
	return data, false
}
