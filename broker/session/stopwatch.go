package session

import (
	"sync/atomic"
	"time"
)

// stopwatch measures how long publishers wait for confirms: of one message of a session at a time, so that it costs nothing worth mentioning.
type stopwatch struct {
	message atomic.Uint64 // its number, and the channel in the lowest 16 bits. 0: nothing is measured
	began   atomic.Int64  // nanoseconds since epoch
}

// epoch is when the clock of stopwatches began.
var epoch = time.Now()

// start begins with a message, unless another is measured.
func (s *stopwatch) start(channel uint16, number uint64) {
	if s.message.Load() != 0 {
		return
	}
	s.began.Store(int64(time.Since(epoch)))
	s.message.Store(number<<16 | uint64(channel))
}

// stop ends if the message is among those that are confirmed, and tells how long it took.
func (s *stopwatch) stop(channel uint16, first, last uint64) (took time.Duration, ok bool) {
	message := s.message.Load()
	if message == 0 || uint16(message) != channel || (message-first<<16)>>16 > last-first { // a number's highest bits are not kept
		return 0, false
	}
	took = time.Since(epoch) - time.Duration(s.began.Load())
	s.message.Store(0)
	return took, true
}

// forget ends without a result, if the message is of this channel.
func (s *stopwatch) forget(channel uint16) {
	if message := s.message.Load(); uint16(message) == channel {
		s.message.Store(0)
	}
}
