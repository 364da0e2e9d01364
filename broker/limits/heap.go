package limits

import "runtime/metrics"

// Heap returns the bytes that the process holds for its heap, in use or not.
func Heap() (bytes uint64) {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(samples)
	for i := range samples {
		bytes += samples[i].Value.Uint64()
	}
	return bytes
}
