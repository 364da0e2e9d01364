// Package meter counts bytes, and signals every few megabytes. Whoever watches a limit can then look as often as the traffic requires.
package meter

import "sync/atomic"

// Step is after how many bytes a Meter signals.
const Step = 4 << 20

// Meter counts bytes. It is safe for concurrent use. A nil Meter counts nothing.
type Meter struct {
	bytes   atomic.Int64
	stepped chan struct{} // capacity 1
}

// New returns a Meter at 0.
func New() *Meter { return &Meter{stepped: make(chan struct{}, 1)} }

// Add counts bytes. It does not block.
func (m *Meter) Add(bytes int) {
	if m != nil && m.bytes.Add(int64(bytes))%Step < int64(bytes) {
		select {
		case m.stepped <- struct{}{}:
		default:
		}
	}
}

// Bytes returns the count.
func (m *Meter) Bytes() int64 { return m.bytes.Load() }

// Stepped returns the channel that is signalled when the count has passed a multiple of Step. It is for one receiver.
func (m *Meter) Stepped() <-chan struct{} { return m.stepped }
