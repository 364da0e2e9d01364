//go:build !linux && !darwin

package clustered

import "time"

// booted is well before the start of the process, so that a zero timestamp is long ago.
var booted = time.Now().Add(-time.Hour)

// sinceBoot is Go's own clock, which may stand still while the machine is suspended.
func sinceBoot() time.Duration { return time.Since(booted) }
