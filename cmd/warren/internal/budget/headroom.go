package budget

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
)

// headroomShare: the heap limit stays 1/headroomShare above what a collection cannot free.
const headroomShare = 6

// keepHeadroom lifts the heap limit above the usual one while live data fill that. The collector would run without a pause and free nothing,
// and slow down the consumers that can. Holding back publishers is left to the memory alarm.
func keepHeadroom(usual int64) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	samples := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	set, live, others := value(0), value(1), value(2)-value(3)-value(4)-value(5) // stacks, fragmentation, the runtime's own
	if want := max(usual, others+live+live/headroomShare); want != set {
		debug.SetMemoryLimit(want)
	}
}
