package group

import (
	"encoding/binary"

	"github.com/warrenmq/warren/broker/queue"
)

// packedEffects is a FIFO of effects for one consumer. It is packed because there may be many deliveries, and they differ little.
//
// A delivery is a byte of flags followed by varints: index (as a delta from the previous one), number (as a delta from the expected one),
// offset, stride, count, and the fields that the flags announce.
type packedEffects struct {
	data    []byte
	at      int            // data[:at] has been taken
	like    queue.Effect   // the delivery pushed last, for the fields that deliveries share
	index   uint64         // of the delivery popped last
	number  uint64         // expected of the next delivery to be popped
	others  []queue.Effect // effects other than deliveries; data marks their positions
	otherAt int
}

// Flags of a packed effect.
const (
	packedOther = 1 << iota // it is in others
	packedRedelivered
	packedCounts
	packedReady
	packedNoAck // changes with queue.Keep
)

func (w *packedEffects) empty() bool { return w.at == len(w.data) }

// keptTaken is the number of consumed bytes above which a non-empty FIFO is compacted, for a consumer that never catches up.
const keptTaken = 4 << 10

func (w *packedEffects) push(e *queue.Effect) {
	if w.at > keptTaken && w.at > len(w.data)/2 {
		w.data, w.at = append(w.data[:0], w.data[w.at:]...), 0
		w.others, w.otherAt = append(w.others[:0], w.others[w.otherAt:]...), 0
	}
	if e.Kind != queue.Deliver {
		w.data = append(w.data, packedOther)
		w.others = append(w.others, *e)
		return
	}
	if w.like.Kind != queue.Deliver {
		w.index, w.number = e.Index, e.Number
		w.like = *e
		w.like.Count = 0
	}
	flags := byte(0)
	if e.Redelivered {
		flags |= packedRedelivered
	}
	if e.NoAck {
		flags |= packedNoAck
	}
	if e.Deliveries > 0 || e.Acquired > 0 {
		flags |= packedCounts
	}
	if e.Ready > 0 {
		flags |= packedReady
	}
	w.data = append(w.data, flags)
	w.data = binary.AppendVarint(w.data, int64(e.Index-w.like.Index))
	w.data = binary.AppendVarint(w.data, int64(e.Number-w.like.Number-uint64(w.like.Count)))
	w.data = binary.AppendUvarint(w.data, uint64(e.Offset))
	w.data = binary.AppendUvarint(w.data, uint64(e.Stride))
	w.data = binary.AppendUvarint(w.data, uint64(e.Count))
	if flags&packedCounts != 0 {
		w.data = binary.AppendUvarint(w.data, uint64(e.Deliveries))
		w.data = binary.AppendUvarint(w.data, uint64(e.Acquired))
	}
	if flags&packedReady != 0 {
		w.data = binary.AppendUvarint(w.data, e.Ready)
	}
	w.like = *e
}

// pop takes the oldest effect. There must be one.
func (w *packedEffects) pop() queue.Effect {
	e := w.unpack()
	if w.empty() {
		w.data, w.at = w.data[:0], 0
	}
	return e
}

func (w *packedEffects) unpack() queue.Effect {
	flags := w.data[w.at]
	w.at++
	if flags&packedOther != 0 {
		e := w.others[w.otherAt]
		if w.otherAt++; w.otherAt == len(w.others) {
			w.others, w.otherAt = nil, 0
		}
		return e
	}
	e := w.like
	e.NoAck = flags&packedNoAck != 0
	w.index += uint64(w.varint())
	w.number += uint64(w.varint())
	e.Index, e.Number = w.index, w.number
	e.Offset, e.Stride, e.Count = uint32(w.uvarint()), uint32(w.uvarint()), uint32(w.uvarint())
	e.Redelivered, e.Deliveries, e.Acquired, e.Ready = flags&packedRedelivered != 0, 0, 0, 0
	if flags&packedCounts != 0 {
		e.Deliveries, e.Acquired = uint32(w.uvarint()), uint32(w.uvarint())
	}
	if flags&packedReady != 0 {
		e.Ready = w.uvarint()
	}
	w.number += uint64(e.Count)
	return e
}

func (w *packedEffects) varint() int64 {
	v, n := binary.Varint(w.data[w.at:])
	w.at += n
	return v
}

func (w *packedEffects) uvarint() uint64 {
	v, n := binary.Uvarint(w.data[w.at:])
	w.at += n
	return v
}

// each visits every effect, oldest first.
func (w *packedEffects) each(visit func(*queue.Effect)) {
	var e queue.Effect // escapes, so there is one for all
	for rest := *w; !rest.empty(); {
		e = rest.unpack()
		visit(&e)
	}
}
