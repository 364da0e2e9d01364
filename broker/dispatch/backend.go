package dispatch

import (
	"bytes"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/scratch"
)

// Backend is a backend group as a frontend's session sees it, on whichever node the group is led. Two verbs describe the whole system:
//
//	SendMessage     basic.publish: a message for queues of the group; the answer is queue.Confirm if it is stored, queue.Refuse
//	                if it is not
//	ReceiveMessage  basic.get: the next message of a queue; the answer is queue.Got, or queue.Answer if there is none
//
// All other commands go through Do: queue.Attach and queue.Detach for basic.consume and basic.cancel, with queue.Deliver as the answers;
// queue.Settle, queue.Return and queue.Reject for acknowledgements; queue.Leave and queue.Down for the end of a channel and of a
// connection.
//
// Commands are gathered in a batch, which Door.Flush submits at the end of a burst. Answers arrive in the session's group.Inbox.
type Backend struct {
	group  uint64
	handle Handle
	flight *limits.Pool // bytes in flight from all sessions; nil: not counted
	copied bool         // the group copies its batches. Otherwise they are kept: as entries in memory, or for resubmission
	batch  queue.Batch
	usual  int // expected size of the next batch
	open   bool
	seq    uint64
	sizes  []int // of the batches seq-len(sizes)+1..seq, which are not applied yet; 0 if the session does not wait for one
	used   int   // their sum
	behind []appliedWaiter
	told   int // the version of unsent that the group knows

	deferrable int  // bytes of batch that may be deferred
	deferred   bool // the last batch was deferrable
	early      int  // bytes of batch that may be applied ahead of the disk
	unsynced   bool // the last batch was allowed to be
	identified bool // the group knows the session's account
}

// SendMessage sends the group a message for some of its queues. number is the message's sequence number on its channel if it is to be
// confirmed, otherwise 0. The queues are borrowed until Flush, the message only until this returns.
func (b *Backend) SendMessage(channel uint16, number uint64, queues []queue.ID, m *message.Message) {
	b.batch.Publish(channel, number, queues, m)
}

// sendEarly is SendMessage for a message that may be delivered before it is on the disk: see queue.Batch.PublishEarly.
func (b *Backend) sendEarly(channel uint16, queues []queue.ID, m *message.Message) {
	before := b.batch.Len()
	b.batch.PublishEarly(channel, queues, m)
	b.early += b.batch.Len() - before
}

// ReceiveMessage asks the group for the next message of a queue. With ahead, the answer need not wait for the disk: see queue.Get.Early.
func (b *Backend) ReceiveMessage(next *queue.Get, ahead bool) {
	b.DoLeniently(next, Lenience{Early: ahead})
}

// Do sends the group any other command.
func (b *Backend) Do(c queue.Command) { b.batch.Add(c) }

// DoAll sends the group the commands of a batch. They take effect atomically.
func (b *Backend) DoAll(commands *queue.Batch) { b.batch.Append(commands) }

// Lenience is the relaxations that a log may apply to a command. It may apply one to a batch if all its commands allow it.
type Lenience struct {
	Deferrable bool // see oplog.Batch
	Early      bool // see oplog.Batch
}

// DoLeniently is Do for a command that no client waits for, or that need not wait for the disk.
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

// lendFrom is the size from which batches are built in scratch memory. A smaller batch is copied, and its buffer is reused.
const lendFrom = 16 << 10

// A body of longBody bytes or more goes straight into the memory that its group keeps. The allocator rounds that up to whole pages.
const longBody = 256 << 10

// prepareLong gives up the scratch memory of a short batch that is about to get a long body, and reports whether it did.
func (b *Backend) prepareLong(m *message.Message) bool {
	if len(m.Body) < longBody || b.copied || b.batch.Len() >= lendFrom {
		return false
	}
	scratch.Put(b.batch.Shed())
	return true
}

// take empties the batch and hands over its bytes. A group that copies them anyway gets the scratch memory itself.
func (b *Backend) take() (data []byte, borrowed bool) {
	memory := b.batch.Bytes()
	if !b.copied && len(memory) >= longBody && cap(memory)-len(memory) < scratch.Page {
		b.batch = queue.Batch{}
		return memory, false
	}
	most := Window
	if b.copied {
		most = scratch.Most
	}
	b.usual = min(max(len(memory), b.usual-b.usual/4), most)
	if cap(memory) < lendFrom {
		b.batch.Reset()
		return bytes.Clone(memory), false
	}
	b.batch = queue.Batch{}
	switch {
	case b.copied && len(memory) >= cap(memory)/4 && len(memory) <= most:
		return memory, true
	case len(memory) > Window: // too much to copy
		return memory, false
	}
	data = bytes.Clone(memory)
	scratch.Put(memory)
	return data, false
}
