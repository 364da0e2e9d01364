package session

import (
	"sync/atomic"
	"time"
)

// stopwatch measures confirm latency. It times one message per session at a time, so its cost is negligible.
type stopwatch struct {
	message atomic.Uint64 // its number, and the channel in the lowest 16 bits. 0: nothing is measured
	began   atomic.Int64  // nanoseconds since epoch
}

// epoch is the zero point of all stopwatches.
var epoch = time.Now()

// start starts timing a message, unless another is being timed.
func (s *stopwatch) start(channel uint16, number uint64) {
	if s.message.Load() != 0 {
		return
	}
	s.began.Store(int64(time.Since(epoch)))
	s.message.Store(number<<16 | uint64(channel))
}

// stop ends the measurement if the timed message is in first..last, and returns the elapsed time.
func (s *stopwatch) stop(channel uint16, first, last uint64) (took time.Duration, ok bool) {
	message := s.message.Load()
	if message == 0 || uint16(message) != channel || (message-first<<16)>>16 > last-first { // the top bits of a number are not stored
		return 0, false
	}
	took = time.Since(epoch) - time.Duration(s.began.Load())
	s.message.Store(0)
	return took, true
}

// forget cancels the measurement if the timed message belongs to this channel.
func (s *stopwatch) forget(channel uint16) {
	if message := s.message.Load(); uint16(message) == channel {
		s.message.Store(0)
	}
}
