package session

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// Closing a socket with unread bytes makes the kernel reset the connection, and the client loses what it has not yet read: close-ok, or the
// reason for the close. So the session reads and discards input until the client has closed its side. Meanwhile it holds only the socket.
const (
	// closePatience is how long a client has to answer connection.close, or to close its socket after receiving close-ok. The heartbeat
	// interval applies instead if it is shorter.
	closePatience = 30 * time.Second
	// lingerTime is how long a client has to close its socket after the broker's last frame, or when its answer cannot be parsed.
	lingerTime = 3 * time.Second
	// strayBytesMax is how many bytes are read and discarded before the socket is closed.
	strayBytesMax = 256 << 20
	// returnTime is how long close-ok waits for the connection's resources to be released.
	returnTime = 15 * time.Second
	// releaseTime is how long connection.close waits for consumers to be removed: see obstructsReconnection.
	releaseTime = 2 * time.Second
	// bufferedTimeout is how long close-ok first waits for parked channels that have buffered frames.
	bufferedTimeout = 10 * time.Second
	// alarmCheckTime is how often a session whose write has failed checks whether an alarm holds its reader.
	alarmCheckTime = 100 * time.Millisecond
)

// patience returns how long the client has for its part of the close handshake.
func (s *Session) patience() time.Duration {
	if s.heartbeat > 0 {
		return min(closePatience, s.heartbeat)
	}
	return closePatience
}

// finishBuffered waits until everything the client sent before closing the connection has taken effect, including the frames buffered for
// throttled or parked channels. Storage quotas are ignored for these: the amount is small, and space may only be freed once the connection
// is gone and its unacknowledged messages are released.
func (r *reader) finishBuffered() {
	r.leaves = true
	if r.bufferedBytes == 0 || r.submitBurst() != nil { // the request that they wait for may be in the same burst as the close
		return
	}
	if !r.awaitBuffered() && r.conn.writing.Load() { // the answer that they wait for is behind output that the client does not read
		_ = r.conn.SetWriteDeadline(longAgo)
		r.awaitBuffered()
		defer r.Abort() // part of a frame may have been written
	}
	if r.bufferedBytes > 0 && !r.closing.Load() {
		r.logger.Warn().Int("bytes", r.bufferedBytes).Msg("the client's last frames are dropped: their channel still waits for an answer, or a limit holds it back")
	}
}

// awaitBuffered handles buffered frames as their channels are resumed. It returns false if it gives up after bufferedTimeout.
func (r *reader) awaitBuffered() (inTime bool) {
	late := time.Now().Add(bufferedTimeout)
	defer time.AfterFunc(bufferedTimeout, func() { r.resume(nil) }).Stop()
	for r.bufferedBytes > 0 && !r.closing.Load() {
		if !r.owes() && !time.Now().Before(late) {
			return false
		}
		if !r.waitResumed() {
			break
		}
	}
	return true
}

// abortAfterInput ends the session after a write has failed. The reader has bufferedTimeout to reach the end of its input by itself, since a
// worker may exit right after its last acks; only an alarm is not waited for. No-ack consumers end at once: what they are given is lost.
func (s *Session) abortAfterInput() {
	if s.closing.Load() {
		s.Abort()
		return
	}
	s.writer.box.order(func(w *writer) { w.endNoAck(func() {}) })
	go func() {
		for late := time.Now().Add(bufferedTimeout); time.Now().Before(late); {
			select {
			case <-s.ended:
				return
			case <-time.After(alarmCheckTime):
			}
			if s.blocked.Load() {
				break
			}
		}
		s.Abort()
	}()
}

// connectionClose handles the client's connection.close. Unacknowledged messages are requeued and exclusive queues deleted before close-ok
// is sent, unless that takes longer than returnTime.
func (r *reader) connectionClose() error {
	r.forgetAllReplies()
	_ = r.conn.SetWriteDeadline(time.Now().Add(returnTime + closePatience))
	r.setCloseDeadline(returnTime + closePatience)
	late := time.AfterFunc(returnTime, func() { r.writer.box.order((*writer).closeOk) })
	defer late.Stop()
	r.door.Hasten() // close-ok also follows the sync of early messages
	r.orderAfterPublishes(func(w *writer) { w.teardown(w.closeOk) })
	r.postOrders()
	r.discardInput()
	return errOver
}

// closeOk sends connection.close-ok, at most once, and starts the deadline for the client to close its socket.
func (w *writer) closeOk() {
	if w.closeOkSent {
		return
	}
	w.closeOkSent = true
	w.sendLast(&protocol.ConnectionCloseOk{})
	patience := w.patience()
	if w.env.Registry.isClosed() {
		patience = min(patience, lingerTime)
	}
	w.setCloseDeadline(patience)
}

// sendLast sends a method of the close handshake, also on a muted connection, and mutes it.
func (w *writer) sendLast(m protocol.Method) {
	if w.mute {
		w.out = w.out[:0]
	}
	w.mute = false
	w.sendOnChannel0(m)
	w.write()
	w.mute = true
}

// refuse closes the connection with connection.close. The reader then tears the session down and waits for the client's answer.
func (w *writer) refuse(refusal *protocol.Error) {
	if w.refused || w.torn {
		return
	}
	w.refused = true
	first := w.beginClosing()                          // before the client can answer, so that the reader expects close-ok
	if refusal.Code == protocol.CodeConnectionForced { // the client has done nothing wrong
		w.logger.Info().Str("reason", refusal.Text).Msg("connection is closed by the broker")
	} else {
		w.logger.Warn().Uint16("code", refusal.Code).Str("reason", refusal.Text).Stringer("method", refusal.Method).Msg("connection refused")
	}
	w.unsentClose = refusal
	if refusal.Code == protocol.CodeConnectionForced && w.obstructsReconnection() {
		w.write()
		w.mute = true
		time.AfterFunc(releaseTime, func() { w.box.order((*writer).sendClose) })
	} else {
		w.sendClose()
	}
	if first { // otherwise the reader already knows
		w.interrupt()
	}
}

// obstructsReconnection reports whether the connection has a consumer that must be gone before its client is back. An exclusive one
// would refuse the new consumer, and that of an auto-delete queue would take the queue with it just after the client has declared it.
func (w *writer) obstructsReconnection() bool {
	catalog := w.env.Editor.Catalog()
	for _, c := range w.consumers {
		if q := catalog.QueueByID(c.queue); q != nil && !q.Exclusive && !c.gone && !c.getter && (c.exclusive || q.AutoDelete) {
			return true
		}
	}
	return false
}

// sendClose sends the connection.close that is due, if any.
func (w *writer) sendClose() {
	if refusal := w.unsentClose; refusal != nil && !w.closeOkSent {
		w.unsentClose = nil
		w.sendLast(closeFor(refusal))
	}
}

// beginClosing marks the connection as being closed by the broker, and reports whether it was not closing yet. It also sets a write
// deadline, in case the client does not read. It may be called from any goroutine.
func (s *Session) beginClosing() (first bool) {
	if first = !s.closing.Swap(true); first {
		_ = s.conn.SetWriteDeadline(time.Now().Add(closePatience))
	}
	return first
}

// closeFor returns the connection.close for an error. channel.close has the same fields.
func closeFor(refusal *protocol.Error) *protocol.ConnectionClose {
	return &protocol.ConnectionClose{
		ReplyCode: refusal.Code, ReplyText: refusal.ReplyText(), ClassID: refusal.Method.Class(), MethodID: refusal.Method.Method(),
	}
}

// finishClose ends a connection that the broker has closed. It releases the connection's resources immediately, and gives the client some
// time to answer if it has not yet.
func (r *reader) finishClose(answered bool) error {
	patience := r.patience()
	if r.stopping.Load() { // connection.close may not be sent yet: see beginStop
		patience = max(patience, stalledTime+releaseTime+time.Second)
	}
	r.setCloseDeadline(patience)
	r.orderAfterPublishes(func(w *writer) { w.teardown(nil) })
	r.postOrders()
	if !answered && !r.awaitCloseOk() {
		r.linger()
	}
	return errOver
}

// awaitCloseOk discards frames until the client answers connection.close or the read fails. It returns false if framing is lost, so that no
// answer can be found.
func (r *reader) awaitCloseOk() bool {
	for {
		f, n, err := protocol.ParseFrame(r.in.bytes(), r.frameMax)
		switch {
		case n == 0 && err != nil:
			return false
		case n == 0:
			if err := r.in.fill(r.conn); err != nil && !r.keepsReading(err) {
				return true
			}
			continue
		}
		r.in.skip(n)
		if err != nil || f.Channel != 0 || f.Type != protocol.FrameMethod {
			continue
		}
		switch id, _ := protocol.SplitMethod(f.Payload); id {
		case protocol.ConnectionCloseOkID:
			return true
		case protocol.ConnectionCloseID: // both sides close at the same time
			r.write(&protocol.ConnectionCloseOk{})
		}
	}
}

// linger gives the client some time to read the last frames and close its socket.
func (r *reader) linger() {
	r.setCloseDeadline(lingerTime)
	r.discardInput()
}

// discardInput reads and discards input until the client closes its socket, the deadline passes or strayBytesMax is reached.
func (r *reader) discardInput() {
	r.in.drop()
	for rest := int64(strayBytesMax); rest > 0; {
		n, err := io.CopyN(io.Discard, r.conn, rest)
		if err != nil && !r.keepsReading(err) {
			return
		}
		rest -= n
	}
}

// setCloseDeadline sets how long the socket of a closing connection is still read. It may be called from any goroutine.
func (s *Session) setCloseDeadline(d time.Duration) {
	until := time.Now().Add(d)
	s.until.Store(until.UnixNano())
	_ = s.conn.SetReadDeadline(until)
}

// keepsReading reports whether a failed read should be retried: another goroutine, unaware that the connection is closing, moved the
// deadline only to wake the reader.
func (s *Session) keepsReading(err error) bool {
	until := time.Unix(0, s.until.Load())
	if !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Before(until) {
		return false
	}
	_ = s.conn.SetReadDeadline(until)
	return true
}

// interrupt ends all of the reader's waits, because the connection is closing.
func (s *Session) interrupt() {
	s.reader.door.Close()
	s.unblock()
	_ = s.conn.SetReadDeadline(longAgo)
}

// errInterrupted stops the reader because the session is closing or was aborted.
var errInterrupted = errors.New("session: interrupted")
