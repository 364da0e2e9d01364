//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// How TestZonesApart measures; `make bench-zones` asks for more.
var (
	zoneTime  = flag.Duration("zone-time", time.Second, "how long each load of TestZonesApart lasts, and how long a zone is cut off")
	zonesTrip = flag.Duration("zones-trip", 20*time.Millisecond, "how long a packet of TestZonesApart needs to another zone and back")
)

// far moves the host away from all others: what it sends and what it is sent takes so long.
func (h *host) far(wait time.Duration) {
	t := h.lan.t
	t.Helper()
	number := h.addr[strings.LastIndexByte(h.addr, '.')+1:]
	h.lan.run("ip", "link", "del", "host"+number)
	near, away := newTap(t, "host"+number), newTap(t, "far"+number)
	h.lan.run("ip", "link", "set", "host"+number, "master", "lan", "mtu", frameMost, "up")
	h.lan.run("ip", "link", "set", "far"+number, "netns", h.pid, "name", "eth0")
	h.run("ip", "addr", "add", h.addr+"/24", "dev", "eth0")
	h.run("ip", "link", "set", "eth0", "mtu", frameMost, "up")
	go carry(near, away, wait)
	go carry(away, near, wait)
}

// frameMost is how long a frame may be: few long ones leave the processor to the cluster.
const frameMost = "60000"

// newTap makes a network device of which the test reads what is sent, and writes what is received.
func newTap(t *testing.T, name string) *os.File {
	t.Helper()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Skip("this system lets the test make no network devices: ", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		_ = unix.Close(fd)
		t.Skip("this system lets the test make no network devices: ", err)
	}
	tap := os.NewFile(uintptr(fd), name) // the runtime polls it: it has to be a device by now
	t.Cleanup(func() { tap.Close() })
	return tap
}

// carry hands on frames after a while, until one side is closed.
func carry(from, to *os.File, wait time.Duration) {
	type frame struct {
		due  time.Time
		data []byte
	}
	frames := make(chan frame, 1<<14)
	go func() {
		defer close(frames)
		buffer := make([]byte, 1<<16)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			frames <- frame{time.Now().Add(wait), bytes.Clone(buffer[:n])}
		}
	}()
	for f := range frames {
		<-time.After(time.Until(f.due))
		_, _ = to.Write(f.data) // networks lose what cannot be taken
	}
}

// zones are three nodes, each in a zone of its own, with etcd in them. The first zone leads.
type zones struct {
	trio
	lan *lan
}

func startZones(t *testing.T) *zones {
	z := &zones{t: t, dir: t.TempDir(), nodes: make([]*process, 3), enter: map[int][]string{}, lan: newLAN(t, 3)}
	for i, h := range z.lan.hosts {
		h.far(*zonesTrip / 4) // it is a host's way to the others, and there are two on each way
		z.ports = append(z.ports, h.addr+":5672", h.addr+":25672", h.addr+":2379", h.addr+":2380")
		z.enter[i] = append(h.enter(), "env", fmt.Sprint("WARREN_ZONE=zone", i+1), "WARREN_ZONE_LEADS="+strconv.FormatBool(i == 0), "WARREN_LOOPBACK_USERS=none")
	}
	z.start()
	return z
}

// perf puts a load on the node of a zone, by clients that are there too.
func (z *zones) perf(zone int, load string) {
	z.t.Helper()
	args := append(z.lan.hosts[zone].enter(), binary, "perf", "-h", "amqp://guest:guest@"+z.ports[portsOfNode*zone], "--json", "-", "-qq", "-f", "persistent", "-z", fmt.Sprint(int(zoneTime.Seconds())))
	out, err := exec.Command(args[0], append(args[1:], strings.Fields(load)...)...).Output()
	var said struct {
		Sending float64                       `json:"sending_rate"`
		Confirm struct{ Median, P99 float64 } `json:"confirm_latency_us"`
	}
	if err == nil {
		err = json.Unmarshal(out, &said)
	}
	if err != nil || said.Sending == 0 {
		z.t.Fatalf("%s: %v: %s", load, err, out)
	}
	z.t.Logf("clients in zone %d, %s: %.0f messages/s, confirmed after %.1f ms (median), %.1f ms (99 %%)", zone+1, load, said.Sending, said.Confirm.Median/1000, said.Confirm.P99/1000)
}

// TestZonesApart tells what a cluster does whose nodes are far from each other: how long a confirm takes, how many messages flow, and how long nobody
// hears a confirm when the zone is cut off that leads. Nothing that was confirmed is lost.
func TestZonesApart(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	if !inNamespaces(t) {
		return
	}
	z := startZones(t)
	within(t, clusterPatience, "the first zone leads everything", func() bool { return z.leads(0) == 2*len(z.nodes) })
	for _, load := range []string{"-c 1 -s 16 -u one", "-c 20000 -A 100 -s 16 -u small", "-c 20000 -A 100 -s 1024 -u large"} {
		for zone := range 2 {
			z.perf(zone, load)
		}
	}
	w := newWatch()
	w.load(t, func() string { return z.nodes[1].addr })
	w.goesOn(t)
	away, others := z.lan.hosts[0], z.lan.hosts[1:]
	w.anew()
	away.cut(others...)
	for _, h := range others {
		h.cut(away)
	}
	enough := time.After(*zoneTime)
	w.goesOn(t)
	<-enough
	gaps := w.gaps()
	w.anew()
	away.mend(others...)
	for _, h := range others {
		h.mend(away)
	}
	within(t, clusterPatience, "the first zone leads everything again", func() bool { return z.leads(0) == 2*len(z.nodes) })
	w.goesOn(t)
	t.Logf("the zone that leads is cut off: longest time without a confirm %v; when it is back: %v", slices.Max(gaps), slices.Max(w.gaps()))
	w.end()
	z.settle(w.names())
	w.judge(t, z.nodes[1], "a zone that was away")
}
