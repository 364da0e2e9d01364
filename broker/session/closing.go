package session

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// How a connection ends. If a socket is closed with bytes that nobody has read, the system resets the connection, and what the
// client has not read yet is lost: close-ok, or the reason. So what still comes is read, and dropped, until the client has
// closed its side. The session holds nothing meanwhile but the socket.
const (
	// closePatience is how long a client has to answer connection.close, and to close its socket once its own was answered;
	// its heartbeat, if that is shorter.
	closePatience = 30 * time.Second
	// lingerTime is how long a client has to close its socket when everything was said, or when its answer cannot be found.
	lingerTime = 3 * time.Second
	// strayBytesMax is how much is read and dropped; then the socket is closed.
	strayBytesMax = 256 << 20
	// returnTime is how long close-ok waits until everything that the connection held was given back.
	returnTime = 15 * time.Second
	// keptTime is how long it waits before that for answers, behind which the client has sent more.
	keptTime = 10 * time.Second
)

// patience is how long the client has to do its part of the closing.
func (s *Session) patience() time.Duration {
	if s.heartbeat > 0 {
		return min(closePatience, s.heartbeat)
	}
	return closePatience
}

// finishKept waits until everything has taken effect that a client had sent before it closed the connection, also what is kept for
// channels that rest or wait for an answer. What is beyond a quota does so too: it is little, and room may come only when the
// connection is gone, with what it has not acknowledged.
func (r *reader) finishKept() {
	r.leaves = true
	if r.kept == 0 || r.handIn() != nil { // the request that they wait for may have come with the close
		return
	}
	late := time.Now().Add(keptTime)
	defer time.AfterFunc(keptTime, func() { r.resume(nil) }).Stop()
	for r.kept > 0 && !r.closing.Load() && (r.owes() || time.Now().Before(late)) && r.waitResumed() {
	}
}

// connectionClose ends the connection as the client wishes: what it held is given back and its exclusive queues are gone
// before close-ok. If that takes long, close-ok does not wait for it.
func (r *reader) connectionClose() error {
	r.forgetAllReplies()
	_ = r.conn.SetWriteDeadline(time.Now().Add(returnTime + closePatience))
	r.listenFor(returnTime + closePatience)
	late := time.AfterFunc(returnTime, func() { r.writer.box.order((*writer).closeOk) })
	defer late.Stop()
	r.before(func(w *writer) { w.teardown(w.closeOk) })
	r.endBurst()
	r.swallow()
	return errOver
}

// closeOk answers connection.close, once. From then on the client has some time to close its socket.
func (w *writer) closeOk() {
	if w.parted {
		return
	}
	if w.mute {
		w.out = w.out[:0]
	}
	w.parted, w.mute = true, false
	w.sayOfConnection(&protocol.ConnectionCloseOk{})
	w.write()
	w.mute = true
	patience := w.patience()
	if w.env.Registry.isClosed() {
		patience = min(patience, lingerTime)
	}
	w.listenFor(patience)
}

// refuse sends connection.close. The reader takes the session apart, and waits for the client's answer.
func (w *writer) refuse(refusal *protocol.Error) {
	if w.refused || w.torn {
		return
	}
	w.refused = true
	first := w.beginClosing()                          // before the client can answer: the reader has to know what the answer is about
	if refusal.Code == protocol.CodeConnectionForced { // the client has done nothing wrong
		w.logger.Info().Str("reason", refusal.Text).Msg("connection is closed by the broker")
	} else {
		w.logger.Warn().Uint16("code", refusal.Code).Str("reason", refusal.Text).Stringer("method", refusal.Method).Msg("connection refused")
	}
	w.sayOfConnection(closeFor(refusal))
	w.write()
	w.mute = true
	if first { // else the reader knows
		w.interrupt()
	}
}

// beginClosing notes that the broker closes the connection, and tells whether that is news. From then on the client has only so long to read
// what it is sent. It may be called from any goroutine.
func (s *Session) beginClosing() (first bool) {
	if first = !s.closing.Swap(true); first {
		_ = s.conn.SetWriteDeadline(time.Now().Add(closePatience))
	}
	return first
}

// closeFor is the connection.close that tells a refusal; channel.close has the same fields.
func closeFor(refusal *protocol.Error) *protocol.ConnectionClose {
	return &protocol.ConnectionClose{
		ReplyCode: refusal.Code, ReplyText: refusal.ReplyText(), ClassID: refusal.Method.Class(), MethodID: refusal.Method.Method(),
	}
}

// part ends a connection that the broker has closed: what it held is given back at once, and the client has some time to answer,
// if it has not yet.
func (r *reader) part(answered bool) error {
	r.listenFor(r.patience())
	r.before(func(w *writer) { w.teardown(nil) })
	r.endBurst()
	if !answered && !r.awaitCloseOk() {
		r.linger()
	}
	return errOver
}

// awaitCloseOk drops what comes until the client has answered connection.close, or will not. It gives false if frames cannot be
// told apart any more, so that no answer can be found.
func (r *reader) awaitCloseOk() bool {
	for {
		f, n, err := protocol.ParseFrame(r.in.bytes(), r.frameMax)
		switch {
		case n == 0 && err != nil:
			return false
		case n == 0:
			if err := r.in.fill(r.conn); err != nil && !r.listensOn(err) {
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

// linger gives the client some time to read what was said last, and to close its socket.
func (r *reader) linger() {
	r.listenFor(lingerTime)
	r.swallow()
}

// swallow reads and drops what comes until the client has closed its socket, or the time or the bytes that it has are used up.
func (r *reader) swallow() {
	r.in.drop()
	for rest := int64(strayBytesMax); rest > 0; {
		n, err := io.CopyN(io.Discard, r.conn, rest)
		if err != nil && !r.listensOn(err) {
			return
		}
		rest -= n
	}
}

// listenFor says for how long the socket of a closing connection is read. It may be called from any goroutine.
func (s *Session) listenFor(d time.Duration) {
	until := time.Now().Add(d)
	s.until.Store(until.UnixNano())
	_ = s.conn.SetReadDeadline(until)
}

// listensOn reports whether a reading that has failed goes on: its deadline was only moved, by somebody who wanted to wake the
// reader before he knew that the connection closes.
func (s *Session) listensOn(err error) bool {
	until := time.Unix(0, s.until.Load())
	if !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Before(until) {
		return false
	}
	_ = s.conn.SetReadDeadline(until)
	return true
}

// interrupt lets the reader wait for nothing more: the connection is closing.
func (s *Session) interrupt() {
	s.reader.door.Close()
	s.unblock()
	_ = s.conn.SetReadDeadline(longAgo)
}

// errInterrupted ends the reading because the session is closing, or was cut.
var errInterrupted = errors.New("session: interrupted")
