package queue

import (
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// A publish command, after the command head:
//
//	0  flags    1 byte, publishConfirm, publishElsewhere, publishEarly and publishShared
//	1  channel  2 bytes
//	3  number   8 bytes, of the first message, counted by the channel; 0 without confirms
//	11 count    4 bytes, messages
//	15 stride   4 bytes, from one record to the next if all are alike, else 0
//	19 targets  4 bytes, count, then 8 bytes each
//	then each message: 4 bytes length, record
const (
	publishConfirm   = 1 << iota
	publishElsewhere // another command counts these messages toward the publisher's usage; see Usage
	publishEarly     // see Batch.PublishEarly
	publishShared    // see Batch.Share
)

const publishHead = 23

// Batch is the encoded commands of one burst, in sequence. The zero value is empty.
type Batch struct {
	data      []byte
	open      openPublish
	elsewhere bool // another group counts the usage of these publishes
	shares    bool // see Share
	copies    int  // extra runs that its messages may create in queues other than their first target
}

// copyWeight is about the memory that a run takes in a queue.
const copyWeight = 16

// openPublish is the publish command at the end of a batch, to which further messages may still be added.
type openPublish struct {
	at      int // where it begins in data
	count   uint32
	channel uint16
	mode    byte   // publishConfirm, publishEarly or 0
	next    uint64 // the number that the next message must have to join it
	targets []ID

	stride     uint32 // 0: the records differ
	flags      uint16 // of the first record, like the fields below
	priority   uint8
	size       int
	properties int
	expiration uint64
}

// Len is the bytes written so far.
func (b *Batch) Len() int { return len(b.data) }

// Spread estimates the bytes that the batch takes in the machine beyond its own size. A small batch can take many if it fans out to many queues.
func (b *Batch) Spread() int { return copyWeight * b.copies }

// Bytes closes the batch and returns its encoded form, borrowed until the next Reset.
func (b *Batch) Bytes() []byte {
	b.close()
	return b.data
}

// Reset empties the batch and keeps its memory.
func (b *Batch) Reset() { *b = Batch{data: b.data[:0]} }

// Bare reports whether the batch has no buffer.
func (b *Batch) Bare() bool { return cap(b.data) == 0 }

// Lend gives a bare batch its initial buffer.
func (b *Batch) Lend(memory []byte) { b.data = memory[:0] }

// Shed moves the batch into a buffer that just holds it, and returns the old one.
func (b *Batch) Shed() (old []byte) {
	old, b.data = b.data, slices.Clone(b.data)
	return old
}

// grow ensures capacity for n more bytes.
func (b *Batch) grow(n int) {
	need := len(b.data) + n
	if need <= cap(b.data) {
		return
	}
	b.data = append(make([]byte, 0, max(2*cap(b.data), need)), b.data...)
}

// Add appends a command.
func (b *Batch) Add(c Command) {
	b.close()
	at := len(b.data)
	b.data = append(b.data, byte(c.op()), commandVersion, 0, 0, 0, 0)
	b.data = appendFields(b.data, c)
	le.PutUint32(b.data[at+2:], uint32(len(b.data)-at-commandHead))
}

// Encode returns a batch of one command.
func Encode(c Command) []byte {
	var b Batch
	b.Add(c)
	return b.Bytes()
}

// Append appends the commands of another batch.
func (b *Batch) Append(other *Batch) {
	b.close()
	b.data = append(b.data, other.Bytes()...)
	b.copies += other.copies
}

// CountElsewhere sets whether another group or another command counts the following publishes toward their user's usage.
func (b *Batch) CountElsewhere(elsewhere bool) {
	if b.elsewhere != elsewhere {
		b.close()
		b.elsewhere = elsewhere
	}
}

// Share sets whether the queues of the following publishes record among how many each message is shared, which lets the log free the
// space around it. From format.V3 on.
func (b *Batch) Share(shares bool) { b.shares = shares }

// Publish appends a message for the targets, which are borrowed until the batch is closed. number is the message's sequence number on its
// channel if it is to be confirmed, otherwise 0.
func (b *Batch) Publish(channel uint16, number uint64, targets []ID, m *message.Message) {
	var mode byte
	if number != 0 {
		mode = publishConfirm
	}
	b.publish(mode, channel, number, targets, m)
}

func (b *Batch) publish(mode byte, channel uint16, number uint64, targets []ID, m *message.Message) {
	if !b.open.takes(mode, channel, number, targets) || !b.open.hasPriorityOf(m) {
		b.close()
		b.begin(mode, channel, number, targets)
	}
	message.Bind(m, targets)
	n := m.Length()
	if n <= 2*cap(b.data) || m.Sealer != nil { // otherwise append allocates as much, and does not clear it first
		b.grow(n + runs.RecordGap)
	}
	b.open.trackStride(uint32(n+runs.RecordGap), m)
	if len(targets) > 1 && (b.open.count == 1 || b.open.stride == 0) {
		b.copies += len(targets) - 1
	}
	b.data = le.AppendUint32(b.data, uint32(n))
	b.data = message.AppendRecord(b.data, m)
}

func (b *Batch) begin(mode byte, channel uint16, number uint64, targets []ID) {
	b.open = openPublish{at: len(b.data), channel: channel, mode: mode, next: number, targets: targets}
	flags := mode
	if b.elsewhere {
		flags |= publishElsewhere
	}
	if b.shares && len(targets) > 1 {
		flags |= publishShared
	}
	b.data = append(b.data, byte(OpPublish), commandVersion, 0, 0, 0, 0, flags)
	b.data = le.AppendUint16(b.data, channel)
	b.data = le.AppendUint64(b.data, number)
	b.data = le.AppendUint64(b.data, 0) // count and stride
	b.data = le.AppendUint32(b.data, uint32(len(targets)))
	for _, id := range targets {
		b.data = le.AppendUint64(b.data, uint64(id))
	}
}

// close fills in the length, count and stride of the open publish command.
func (b *Batch) close() {
	o := &b.open
	if o.count == 0 {
		return
	}
	le.PutUint32(b.data[o.at+2:], uint32(len(b.data)-o.at-commandHead))
	le.PutUint32(b.data[o.at+commandHead+11:], o.count)
	le.PutUint32(b.data[o.at+commandHead+15:], o.stride)
	b.open = openPublish{}
}

func (o *openPublish) takes(mode byte, channel uint16, number uint64, targets []ID) bool {
	if o.count == 0 || o.channel != channel || o.mode != mode || number != o.next {
		return false
	}
	if len(targets) != len(o.targets) {
		return false
	}
	return len(targets) == 0 || &targets[0] == &o.targets[0] || slices.Equal(targets, o.targets)
}

// hasPriorityOf reports whether m has the priority of the command's messages. Queues deliver at the end of each command, so within one a
// higher priority would overtake messages for which a consumer had room.
func (o *openPublish) hasPriorityOf(m *message.Message) bool {
	return o.priority == m.Priority && (o.flags^m.Flags)&message.FlagHighest == 0
}

// perRecordFlags are the flags of records that the machine must process one by one.
const perRecordFlags = message.FlagDelay | message.FlagCounts | message.FlagDedup | message.FlagProducer | message.FlagFilter |
	message.FlagLetter

// trackStride counts a record, and clears the stride unless all records are alike.
func (o *openPublish) trackStride(stride uint32, m *message.Message) {
	if o.mode == publishConfirm {
		o.next++
	}
	o.count++
	if o.count == 1 {
		o.flags, o.priority, o.expiration = m.Flags, m.Priority, m.Expiration
		o.size, o.properties = len(m.Body), len(m.Props)
		if m.Flags&perRecordFlags == 0 {
			o.stride = stride
		}
		return
	}
	if o.stride != stride || o.flags != m.Flags || o.expiration != m.Expiration || o.size != len(m.Body) || o.properties != len(m.Props) {
		o.stride = 0
	}
}

// publish is a decoded publish command. Its slices are borrowed from the entry.
type publish struct {
	confirm   bool
	elsewhere bool // its usage is not counted here
	shared    bool // see Batch.Share
	channel   uint16
	number    uint64
	count     uint32
	stride    uint32
	targets   []byte // 8 bytes each
	records   []byte
	at        uint32     // where records begin in the entry
	again     bool       // the batch was applied before
	waited    *parkedRun // the parked run that is being published, if any

	confirmEnd int // the length of Set.out after the last Confirm for this command; 0: there was none
}

func (p *publish) target(i int) ID { return ID(le.Uint64(p.targets[8*i:])) }

// decode parses a payload that starts at the given offset of its entry.
func (p *publish) decode(payload []byte, at uint32) error {
	if len(payload) < publishHead {
		return ErrCommand
	}
	targets := 8 * uint64(le.Uint32(payload[19:]))
	if uint64(len(payload)) < publishHead+targets {
		return ErrCommand
	}
	*p = publish{
		confirm:   payload[0]&publishConfirm != 0,
		elsewhere: payload[0]&publishElsewhere != 0,
		shared:    payload[0]&publishShared != 0,
		channel:   le.Uint16(payload[1:]),
		number:    le.Uint64(payload[3:]),
		count:     le.Uint32(payload[11:]),
		stride:    le.Uint32(payload[15:]),
		targets:   payload[publishHead : publishHead+targets],
		records:   payload[publishHead+targets:],
		at:        at + publishHead + uint32(targets),
	}
	return nil
}
