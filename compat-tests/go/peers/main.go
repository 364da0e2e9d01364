// Command peers puts the same loads on Warren and on other brokers that run on this machine, in turns, and writes a table and a chart of how they
// compare. The loads are made by warren perf.
//
//	peers -warren bin/warren -rounds 3 RabbitMQ=amqp://guest:guest@127.0.0.1:5673=1234
//
// names a broker, its address, and the number of its process.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// load is one that every broker gets.
type load struct {
	name, flags string
}

// loads are what people ask about: small and large messages, kept or not, one connection and many, as fast as it goes and a little at a time.
var loads = []load{
	{"one in flight", "-s 16 -f persistent -c 1 -q 1"},
	{"1,000 a second", "-s 128 -f persistent -c 100 -r 1000"},
	{"20,000 a second", "-s 1024 -f persistent -c 1000 -r 20000"},
	{"16 B, not kept", "-s 16 -a"},
	{"16 B", "-s 16 -f persistent -c 1000 -q 1000 -A 100"},
	{"1 KiB", "-s 1024 -f persistent -c 1000 -q 1000 -A 100"},
	{"1 KiB, an ack each", "-s 1024 -f persistent -c 100 -q 100"},
	{"1 KiB, no confirms", "-s 1024 -f persistent -a"},
	{"1 KiB, quorum queue", "-s 1024 -qq -c 1000 -q 1000 -A 100"},
	{"1 KiB, priorities", "-s 1024 -f persistent -c 1000 -q 1000 -A 100 -qa x-max-priority=10 -mp priority=5"},
	{"16 KiB", "-s 16384 -f persistent -c 100 -q 100 -A 10"},
	{"128 KiB", "-s 131072 -f persistent -c 50 -q 50"},
	{"1 MiB", "-s 1048576 -f persistent -c 20 -q 20"},
	{"1 MiB, not kept", "-s 1048576 -c 20 -q 20"},
	{"16 MB", "-s 16000000 -f persistent -c 4 -q 4"},
	{"100 connections, 100 queues", "-s 128 -f persistent -c 100 -q 100 -A 10 -x 50 -y 50 -qp bench-%d -qpt 50"},
	{"100 connections, 1 queue", "-s 16 -f persistent -c 10 -q 100 -A 10 -x 50 -y 50"},
}

// peer is a broker.
type peer struct {
	name, uri string
	pid       int
}

func parsePeer(text string) (p peer, err error) {
	parts := strings.Split(text, "=")
	if len(parts) == 3 {
		p.name, p.uri = parts[0], parts[1]
		p.pid, err = strconv.Atoi(parts[2])
	}
	if p.pid == 0 || err != nil {
		return p, fmt.Errorf("%q: a broker is NAME=URI=PID, such as RabbitMQ=amqp://guest:guest@127.0.0.1:5673=1234", text)
	}
	return p, nil
}

func main() {
	warren := flag.String("warren", "bin/warren", "the program")
	rounds := flag.Int("rounds", 3, "how often each broker gets each load")
	seconds := flag.Int("seconds", 5, "how long a load lasts")
	only := flag.String("only", "", "the loads whose names have this in them")
	table := flag.String("table", "", "a page that gets the table, between <!-- peers --> and <!-- /peers -->; without it the table is printed")
	picture := flag.String("chart", "", "write a chart to this file, as SVG")
	flag.Parse()
	if err := compare(*warren, *rounds, *seconds, *only, *table, *picture, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func compare(warren string, rounds, seconds int, only, table, picture string, args []string) error {
	program, err := filepath.Abs(warren)
	if err != nil {
		return err
	}
	own, stop, err := start(program)
	if err != nil {
		return err
	}
	defer stop()
	brokers := []peer{own}
	for _, text := range args {
		p, err := parsePeer(text)
		if err != nil {
			return err
		}
		brokers = append(brokers, p)
	}
	all := results{}
	for round := range rounds {
		for _, l := range loads {
			if !strings.Contains(l.name, only) {
				continue
			}
			for i := range brokers {
				p := brokers[(i+round)%len(brokers)] // nobody is always the first
				r, err := measure(program, p, l, seconds)
				if err != nil && p == own {
					return fmt.Errorf("%s, %s: %w", p.name, l.name, err)
				}
				if err != nil { // the other results still count; the table says how many rounds are missing
					fmt.Fprintf(os.Stderr, "round %d, %s, %s: %v\n", round+1, l.name, p.name, err)
					continue
				}
				fmt.Fprintf(os.Stderr, "round %d, %s, %s: %.0f messages/s, %.1f µs of processor time each\n", round+1, l.name, p.name, r.rate, r.cpu)
				all.add(l.name, p.name, r)
			}
		}
	}
	return all.write(brokers, table, picture)
}

// listening is what a broker says of its address.
var listening = regexp.MustCompile(`started TCP listener on (\S+)`)

// start runs Warren in a directory of its own.
func start(program string) (p peer, stop func(), err error) {
	dir, err := os.MkdirTemp("", "peers")
	if err != nil {
		return p, nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return p, nil, err
	}
	c := exec.Command(program, "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--data-dir", filepath.Join(dir, "data")) //nolint:gosec // whoever calls this says what is run
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		return p, nil, err
	}
	stop = func() {
		_ = c.Process.Signal(os.Interrupt)
		_ = c.Wait() // the results are there
		_ = os.RemoveAll(dir)
	}
	for range 100 {
		text, _ := os.ReadFile(log.Name())
		if m := listening.FindSubmatch(text); m != nil {
			return peer{"Warren", "amqp://guest:guest@" + string(m[1]), c.Process.Pid}, stop, nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	stop()
	return p, nil, errors.New("warren does not begin to listen")
}

// figures are what one load has shown of one broker.
type figures struct {
	rate, cpu           float64 // messages a second; microseconds of processor time each
	delivered, deliverP float64 // milliseconds, the median and the 99th percentile
	confirmed, confirmP float64
	memory              float64 // MiB at most
	written             float64 // bytes to the disk for each byte of a body
	syncs               float64 // flushes of all disks for each message
}

// latency is what warren perf says of one.
type latency struct{ Median, P99 float64 }

// measure puts a load on a broker.
func measure(program string, p peer, l load, seconds int) (f figures, err error) {
	args := append([]string{"perf", "--json", "-", "-h", p.uri, "-z", strconv.Itoa(seconds)}, strings.Fields(l.flags)...)
	before, err := look(p.pid)
	if err != nil {
		return f, err
	}
	done := make(chan struct{})
	peak := watchMemory(p.pid, done)
	out, err := exec.Command(program, args...).Output() //nolint:gosec // the same
	close(done)
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			return f, fmt.Errorf("%s", strings.TrimSpace(string(exit.Stderr)))
		}
		return f, err
	}
	after, err := look(p.pid)
	if err != nil {
		return f, err
	}
	var said struct {
		Counts   struct{ Received float64 }
		Rate     float64  `json:"receiving_rate"`
		Delivery *latency `json:"delivery_latency_us"`
		Confirm  *latency `json:"confirm_latency_us"`
	}
	if err := json.Unmarshal(out, &said); err != nil {
		return f, err
	}
	n := max(said.Counts.Received, 1)
	f.rate, f.cpu, f.memory = said.Rate, (after.cpu-before.cpu)*1e6/n, <-peak
	f.written, f.syncs = (after.written-before.written)/(n*size(l)), (after.flushes-before.flushes)/n
	if said.Delivery != nil {
		f.delivered, f.deliverP = said.Delivery.Median/1000, said.Delivery.P99/1000
	}
	if said.Confirm != nil {
		f.confirmed, f.confirmP = said.Confirm.Median/1000, said.Confirm.P99/1000
	}
	return f, nil
}

// size is how long the bodies of a load are.
func size(l load) float64 {
	fields := strings.Fields(l.flags)
	for i, f := range fields {
		if f == "-s" {
			n, _ := strconv.ParseFloat(fields[i+1], 64)
			return n
		}
	}
	return 1
}
