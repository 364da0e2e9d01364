package session

import "time"

// A client with Nagle's algorithm, as amqplib by default, holds a short write back until TCP has acknowledged the one before. The broker's
// kernel delays that acknowledgement by 40 ms or more, to send it with an answer. So whatever follows a frame without an answer would wait
// that long: a request behind basic.ack, or the body behind its header.
//
// The reader therefore has such input acknowledged at once. That costs a system call and a packet, so it goes on only for clients that seem to wait.
const (
	// quickAcksFirst is how often it does so on a new connection, and quickAcksMore how often after input has paused for as long as a
	// delayed acknowledgement takes: between delayedAckLeast and delayedAckMost.
	quickAcksFirst  = 16
	quickAcksMore   = 1 << 14
	delayedAckLeast = 35 * time.Millisecond
	delayedAckMost  = 250 * time.Millisecond
)

// quickAcks is the state of those acknowledgements. owner: reader
type quickAcks struct {
	left     int32
	answered bool   // the input since the last read gets an answer, or needs no haste
	omitted  bool   // none was left for it
	writes   uint64 // to the socket, when the last one was due. The kernel delays again only after a further write
}

// acknowledgeInput is called before the reader waits for more input.
func (r *reader) acknowledgeInput() {
	q := &r.quickAcks
	writing, writes := r.conn.writing.Load(), r.conn.writes.Load()
	due := !q.answered && (writing || writes != q.writes) && r.env.QuickAck != nil
	if q.answered, q.omitted = false, due && q.left == 0; !due {
		return
	}
	if q.writes = writes; q.left > 0 {
		q.left--
		r.env.QuickAck(r.conn.Conn)
	}
}

// notePause is called when input has ended a read that began at that time. If something was written meanwhile, it carried the
// acknowledgement, and the client has waited for something else.
func (r *reader) notePause(began time.Time) {
	q := &r.quickAcks
	if !q.omitted || r.conn.writes.Load() != q.writes {
		return
	}
	if pause := time.Since(began); delayedAckLeast <= pause && pause <= delayedAckMost {
		q.left = quickAcksMore
	}
}
