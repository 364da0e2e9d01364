package queue

import (
	"encoding/binary"
	"errors"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// ErrCommand is returned for bytes that are not a command this version knows.
var ErrCommand = errors.New("queue: not a command of a known version")

// le is the byte order of everything that the machine reads and writes.
var le = binary.LittleEndian

// commands returns, for each Op, the command to decode into. Those that occur in every burst are fields of the Set, to avoid allocation.
var commands = [...]func(*Set) Command{
	OpDeclare:     func(*Set) Command { return new(Declare) },
	OpDelete:      func(*Set) Command { return new(Delete) },
	OpPurge:       func(*Set) Command { return new(Purge) },
	OpAttach:      func(*Set) Command { return new(Attach) },
	OpDetach:      func(*Set) Command { return new(Detach) },
	OpCredit:      func(s *Set) Command { return &s.credits },
	OpSettle:      func(s *Set) Command { return &s.settles },
	OpReturn:      func(s *Set) Command { return &s.returns },
	OpReject:      func(*Set) Command { return new(Reject) },
	OpGet:         func(s *Set) Command { return &s.gets },
	OpDown:        func(*Set) Command { return new(Down) },
	OpDownEarly:   func(*Set) Command { return new(DownEarly) },
	OpTick:        func(*Set) Command { return new(Tick) },
	OpConfigure:   func(*Set) Command { return new(Configure) },
	OpConfigured:  func(*Set) Command { return new(Configured) },
	OpForwarded:   func(*Set) Command { return new(Forwarded) },
	OpLeave:       func(*Set) Command { return new(Leave) },
	OpAdjust:      func(*Set) Command { return new(Adjust) },
	OpExtend:      func(*Set) Command { return new(Extend) },
	OpKeep:        func(*Set) Command { return new(Keep) },
	OpKnows:       func(*Set) Command { return new(Knows) },
	OpRaise:       func(*Set) Command { return new(Raise) },
	OpHeard:       func(*Set) Command { return new(Heard) },
	OpUnsent:      func(*Set) Command { return new(Unsent) },
	OpIdentify:    func(*Set) Command { return new(Identify) },
	OpMeter:       func(*Set) Command { return new(Meter) },
	OpCharge:      func(*Set) Command { return new(Charge) },
	OpFiled:       func(*Set) Command { return new(Filed) },
	OpStartJob:    func(*Set) Command { return new(StartJob) },
	OpSetJob:      func(*Set) Command { return new(SetJob) },
	OpMove:        func(*Set) Command { return new(Move) },
	OpTakeBack:    func(*Set) Command { return new(TakeBack) },
	OpBegan:       func(*Set) Command { return new(Began) },
	OpTakeOver:    func(*Set) Command { return new(TakeOver) },
	OpLag:         func(*Set) Command { return new(Lag) },
	OpRestarted:   func(*Set) Command { return new(Restarted) },
	OpEra:         func(*Set) Command { return new(Era) },
	OpSettleEarly: func(s *Set) Command { return (*SettleEarly)(&s.settles) },
}

// newCommand returns nil for a publish, and for what this version does not know.
func (s *Set) newCommand(op Op) Command {
	if int(op) >= len(commands) || commands[op] == nil {
		return nil
	}
	return commands[op](s)
}

// appendFields appends the fields of a command. Those that occur in every burst have their own cases, since a call through the interface
// allocates the Codec on the heap. The two that can occur once per message bypass the Codec, which halves the time.
func appendFields(dst []byte, c Command) []byte {
	w := codec.Writer(dst)
	switch c := c.(type) {
	case *Settle:
		return le.AppendUint64(le.AppendUint64(le.AppendUint32(dst, c.Consumer), c.From), c.To)
	case *SettleEarly:
		c.code(w)
	case *Credit:
		return le.AppendUint32(le.AppendUint32(dst, c.Consumer), c.Bytes)
	case *Return:
		c.code(w)
	case *Reject:
		c.code(w)
	case *Get:
		c.code(w)
	case *Heard:
		c.code(w)
	case *Knows:
		c.code(w)
	case *Forwarded:
		c.code(w)
	default:
		onHeap := codec.Writer(dst)
		c.code(onHeap)
		return onHeap.Data
	}
	return w.Data
}

func (*Declare) op() Op     { return OpDeclare }
func (*Delete) op() Op      { return OpDelete }
func (*Purge) op() Op       { return OpPurge }
func (*Attach) op() Op      { return OpAttach }
func (*Detach) op() Op      { return OpDetach }
func (*Credit) op() Op      { return OpCredit }
func (*Settle) op() Op      { return OpSettle }
func (*Return) op() Op      { return OpReturn }
func (*Reject) op() Op      { return OpReject }
func (*Get) op() Op         { return OpGet }
func (*Down) op() Op        { return OpDown }
func (*DownEarly) op() Op   { return OpDownEarly }
func (*Tick) op() Op        { return OpTick }
func (*Configure) op() Op   { return OpConfigure }
func (*Configured) op() Op  { return OpConfigured }
func (*Forwarded) op() Op   { return OpForwarded }
func (*Leave) op() Op       { return OpLeave }
func (*Adjust) op() Op      { return OpAdjust }
func (*Knows) op() Op       { return OpKnows }
func (*Raise) op() Op       { return OpRaise }
func (*Heard) op() Op       { return OpHeard }
func (*Unsent) op() Op      { return OpUnsent }
func (*Identify) op() Op    { return OpIdentify }
func (*Meter) op() Op       { return OpMeter }
func (*Charge) op() Op      { return OpCharge }
func (*Filed) op() Op       { return OpFiled }
func (*StartJob) op() Op    { return OpStartJob }
func (*SetJob) op() Op      { return OpSetJob }
func (*Move) op() Op        { return OpMove }
func (*TakeBack) op() Op    { return OpTakeBack }
func (*Began) op() Op       { return OpBegan }
func (*TakeOver) op() Op    { return OpTakeOver }
func (*SettleEarly) op() Op { return OpSettleEarly }
func (*Keep) op() Op        { return OpKeep }
func (*Lag) op() Op         { return OpLag }
func (*Restarted) op() Op   { return OpRestarted }
func (*Era) op() Op         { return OpEra }
func (*Extend) op() Op      { return OpExtend }

// The fields of the commands, as stored in logs and sent between nodes. Their order never changes.

func (c *Detach) code(w *codec.Codec)   { w.Int32(&c.Consumer, &c.Request) }
func (c *Credit) code(w *codec.Codec)   { w.Int32(&c.Consumer, &c.Bytes) }
func (c *Reject) code(w *codec.Codec)   { (*Return)(c).code(w) }
func (*Tick) code(*codec.Codec)         {}
func (c *Keep) code(w *codec.Codec)     { w.Int32(&c.Consumer) }
func (c *Adjust) code(w *codec.Codec)   { w.Int32(&c.Consumer, &c.Prefetch) }
func (c *Knows) code(w *codec.Codec)    { w.Int64(&c.Revision) }
func (c *Raise) code(w *codec.Codec)    { w.Int32(&c.Format) }
func (c *Heard) code(w *codec.Codec)    { w.Int64(&c.Seq) }
func (c *Unsent) code(w *codec.Codec)   { c.Numbers.code(w) }
func (c *Identify) code(w *codec.Codec) { c.Account.code(w) }
func (c *Meter) code(w *codec.Codec)    { w.Bool(&c.On) }
func (c *Charge) code(w *codec.Codec)   { codeAccounts(w, &c.Accounts) }
func (*Began) code(*codec.Codec)        {}
func (c *Lag) code(w *codec.Codec)      { w.Int64(&c.Ms) }
func (*Restarted) code(*codec.Codec)    {}
func (*TakeOver) code(*codec.Codec)     {}
func (c *Era) code(w *codec.Codec)      { w.Int64(&c.Number) }

func (c *Configured) code(w *codec.Codec) { w.Int64(&c.Revision) }

func (c *Extend) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int32(&c.Ms)
}

func (c *Declare) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int32(&c.Request)
	w.String(&c.VHost, &c.Name)
	c.Config.code(w)
}

func (c *Delete) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int32(&c.Request)
	w.Bool(&c.IfUnused, &c.IfEmpty)
}

func (c *Purge) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int32(&c.Request)
}

func (c *Attach) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int32(&c.Consumer, &c.Request)
	w.Int16(&c.Channel)
	w.Int32(&c.Prefetch, &c.Window)
	codeAckMode(w, &c.NoAck, &c.Automatic, new(bool))
	w.Bool(&c.Exclusive)
	w.Int64(&c.Priority, &c.TimeoutMs)
	w.String(&c.Tag)
	w.Bytes(&c.Arguments)
	w.Int8(&c.From.Kind)
	w.Int64(&c.From.Value)
	w.List(&c.Filters, func(hash *uint32) { w.Int32(hash) })
	w.Bool(&c.Unfiltered)
}

// Further values of the byte that encodes Attach.NoAck.
const (
	ackAutomatic = 2 // Attach.Automatic
	ackEarly     = 3 // Get.Early; in snapshots, a consumer that has sent a SettleEarly
)

func codeAckMode(w *codec.Codec, noAck, automatic, early *bool) {
	var mode uint8
	switch {
	case *automatic:
		mode = ackAutomatic
	case *noAck:
		mode = 1
	case *early:
		mode = ackEarly
	}
	if w.Int8(&mode); w.Reading {
		*automatic, *early = mode == ackAutomatic, mode == ackEarly
		*noAck = mode != 0 && !*automatic && !*early
	}
}

func (c *Settle) code(w *codec.Codec) {
	w.Int32(&c.Consumer)
	w.Int64(&c.From, &c.To)
}

func (c *SettleEarly) code(w *codec.Codec) { (*Settle)(c).code(w) }

func (c *Return) code(w *codec.Codec) {
	w.Int32(&c.Consumer)
	w.Int64(&c.From, &c.To)
	w.Int8(&c.Cause)
}

func (c *Get) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int32(&c.Consumer, &c.Request)
	w.Int16(&c.Channel)
	codeAckMode(w, &c.NoAck, &c.Automatic, &c.Early) // isEarly expects it last
}

// How sessions ended, in a Down. The first release reads any non-zero value as lost.
const (
	downLost     = 1
	downOutlived = 2
)

func (c *DownEarly) code(w *codec.Codec) { (*Down)(c).code(w) }

func (c *Down) code(w *codec.Codec) {
	w.Int64(&c.Node, &c.First, &c.Last)
	how := byte(0)
	if c.Lost {
		how = downLost
	}
	if c.Lost && c.Outlived {
		how |= downOutlived
	}
	w.Int8(&how)
	if w.Reading {
		c.Lost, c.Outlived = how != 0, how&downOutlived != 0
	}
	w.Int32(&c.Request)
}

func (c *Configure) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	c.Config.code(w)
}

func (c *Forwarded) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int64(&c.From, &c.To)
}

func (c *Leave) code(w *codec.Codec) {
	w.Int16(&c.Channel)
	w.Int32(&c.Request)
	w.List(&c.Seen, func(seen *Seen) {
		w.Int32(&seen.Consumer)
		w.Int64(&seen.Number)
	})
}

func (c *Filed) code(w *codec.Codec) {
	w.Int64(&c.Hour)
	w.Int64(&c.Revision)
}

func (c *StartJob) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Bytes(&c.Task)
}

func (c *SetJob) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int64(&c.Job)
	w.Int8(&c.State)
	w.Require(c.State <= JobCancelled)
}

func (c *Move) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int64(&c.Job)
	c.From.Code(w)
	c.To.Code(w)
	w.Int64(&c.Looked)
	c.Stayed.code(w)
	w.List(&c.Targets, func(t *Target) { t.code(w) })
	w.List(&c.Parts, func(p *runs.Part) {
		p.Place.Code(w)
		w.Int32(&p.Stride, &p.Count, &p.To)
		w.Require(uint64(p.To) < uint64(len(c.Targets)))
	})
}

func (c *TakeBack) code(w *codec.Codec) {
	w.Int64(&c.Queue)
	w.Int64(&c.From, &c.To)
}

func (t *Target) code(w *codec.Codec) {
	w.List(&t.Queues, func(id *ID) { w.Int64(id) })
	w.Bool(&t.Home, &t.Publish, &t.KeySet)
	w.String(&t.Exchange, &t.Key)
}

func (c *Stayed) code(w *codec.Codec) {
	for why := range c {
		w.Int64(&c[why])
	}
}

func (s *Numbers) code(w *codec.Codec) {
	w.List(&s.spans, func(one *span) { w.Int64(&one.first, &one.last) })
}

func (a *Account) code(w *codec.Codec) { w.String(&a.VHost, &a.User) }

// codeAccounts codes each account as its names, the number of counters, and the counters. Counters added by a later version are skipped.
func codeAccounts(w *codec.Codec, accounts *[]AccountUsage) {
	w.List(accounts, func(one *AccountUsage) {
		one.Account.code(w)
		numbers := one.numbers()
		count := uint8(len(numbers))
		w.Int8(&count)
		known := min(int(count), len(numbers))
		w.Int64(numbers[:known]...)
		for range int(count) - known {
			w.Int64(new(int64))
		}
	})
}
