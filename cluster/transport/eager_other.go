//go:build !linux

package transport

// eager does nothing here: the system's retransmission timing applies.
func eager(any) {}
