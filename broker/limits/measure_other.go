//go:build !linux

package limits

import "runtime/metrics"

// ResidentMemory returns the bytes of memory that the Go runtime holds from the system.
func ResidentMemory() (uint64, error) {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() - sample[1].Value.Uint64(), nil
}
