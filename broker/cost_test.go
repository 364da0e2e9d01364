package broker_test

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// BenchmarkConnection makes a connection with a channel, and closes it.
func BenchmarkConnection(b *testing.B) {
	server := start(b)
	b.ReportAllocs()
	for b.Loop() {
		c := connect(b, server)
		c.channel(1)
		c.close()
		c.conn.Close()
	}
}

// BenchmarkIdleConnection reports what a connection with a channel holds while it waits. The heap includes the client's share.
func BenchmarkIdleConnection(b *testing.B) {
	const connections = 400
	server := start(b)
	var heap, stacks int64
	for b.Loop() {
		heapBefore, stacksBefore := held()
		clients := make([]*client, connections)
		for i := range clients {
			clients[i] = connect(b, server)
			clients[i].channel(1)
			clients[i].in = nil
		}
		heapAfter, stacksAfter := held()
		heap, stacks = max(heap, heapAfter-heapBefore), max(stacks, stacksAfter-stacksBefore)
		for _, c := range clients {
			c.close()
			c.conn.Close()
		}
	}
	b.ReportMetric(float64(heap)/connections, "heap-B/connection")
	b.ReportMetric(float64(stacks)/connections, "stack-B/connection")
}

// BenchmarkIdleQueue reports what a durable queue holds, in the metadata and in its group.
func BenchmarkIdleQueue(b *testing.B) {
	const queues = 5000
	c := connect(b, start(b))
	c.channel(1)
	var heap int64
	declared := 0
	for b.Loop() {
		before, _ := held()
		for range queues {
			declared++
			c.queue(1, protocol.QueueDeclare{Queue: "queue-" + strconv.Itoa(declared), Durable: true})
		}
		after, _ := held()
		heap += after - before
	}
	b.ReportMetric(float64(heap)/float64(declared), "heap-B/queue")
}

// held gives the bytes of the heap that live, and those of stacks once they have shrunk.
func held() (heap, stacks int64) {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc), int64(m.StackInuse)
}
