//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// inSockets returns the bytes that wait in the kernel at the broker's end of its clients' connections. A container is charged for them.
func (p *process) inSockets() (bytes int64) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		p.t.Error(err)
	}
	api := p.api()
	seen := map[string]bool{} // a table that changes while it is read may repeat lines
	for line := range strings.Lines(string(table)) {
		var host, port, state, unsent, unread int64
		var peer string
		if _, err := fmt.Sscanf(line, "%d: %x:%x %s %x %x:%x", new(int), &host, &port, &peer, &state, &unsent, &unread); err != nil || seen[fmt.Sprint(port, peer)] {
			continue
		}
		if own := fmt.Sprint("127.0.0.1:", port); own == p.addr || own == api {
			seen[fmt.Sprint(port, peer)] = true
			bytes += unsent + unread
		}
	}
	return bytes
}

// watchSockets samples inSockets until it is asked for the most.
func (p *process) watchSockets() (most func() int64) {
	over, result := make(chan struct{}), make(chan int64)
	go func() {
		for peak := int64(0); ; {
			select {
			case <-time.After(200 * time.Millisecond):
				peak = max(peak, p.inSockets())
			case <-over:
				result <- max(peak, p.inSockets())
				return
			}
		}
	}()
	return func() int64 {
		close(over)
		return <-result
	}
}

// The broker of the tests below, and what the kernel may hold for its clients: an eighth of the watermark, and a little for each.
const (
	socketsWatermark = "512MiB"
	socketsClients   = 100
	socketsMost      = 64<<20 + socketsClients*(256<<10)
)

// TestBlockedPublishersTakeLittleOfTheKernelsMemory, however fast they were before. All that they have sent arrives afterwards.
func TestBlockedPublishersTakeLittleOfTheKernelsMemory(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, "--data-dir", "data", "--vm-memory-high-watermark-absolute", socketsWatermark)
	message := protocol.AppendContent(protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte("nowhere")}), 1, nil, make([]byte, 100_000), 131072)
	burst := []byte(strings.Repeat(string(message), 40))
	finish := func(conn net.Conn, rest []byte) {
		if _, err := conn.Write(protocol.AppendMethodFrame(rest[:len(rest):len(rest)], 1, &protocol.BasicQos{})); err != nil {
			t.Error(err)
		}
		read(t, conn, protocol.BasicQosOkID)
	}
	var conns []net.Conn
	for range socketsClients {
		conn := p.raw(t)
		_, err := conn.Write(protocol.AppendMethodFrame(nil, 1, &protocol.ChannelOpen{}))
		must(t, err)
		finish(conn, burst)
		conns = append(conns, conn)
	}
	command(t, "ctl", "--data-dir", dir+"/data", "set_disk_free_limit", "900000GB")
	eventually(t, "the alarm is raised", p.blocksPublishers)
	var sent, all sync.WaitGroup
	sent.Add(len(conns))
	for _, conn := range conns {
		all.Go(func() {
			_ = conn.SetWriteDeadline(time.Now().Add(2 * time.Second))
			n, err := conn.Write(burst)
			if sent.Done(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error(err)
			}
			_ = conn.SetDeadline(time.Now().Add(2 * patience))
			finish(conn, burst[n:])
		})
	}
	sent.Wait()
	if held := p.inSockets(); held > socketsMost || held < socketsClients<<10 {
		t.Errorf("the kernel holds %d KiB", held>>10)
	}
	command(t, "ctl", "--data-dir", dir+"/data", "set_disk_free_limit", "1MB")
	all.Wait()
}

// TestStalledConsumersTakeLittleOfTheKernelsMemory: their messages stay in the log.
func TestStalledConsumersTakeLittleOfTheKernelsMemory(t *testing.T) {
	p := run(t, t.TempDir(), "--data-dir", "data", "--vm-memory-high-watermark-absolute", socketsWatermark)
	most := p.watchSockets()
	stallConsumers(t, p, socketsClients, 60)
	if held := most(); held > socketsMost || held < socketsClients<<10 {
		t.Errorf("the kernel holds %d KiB", held>>10)
	}
}
