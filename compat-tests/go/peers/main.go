// Command peers runs the same loads, in turns, against Warren and other brokers on this machine, and writes tables and a chart of how they compare.
//
//	peers -rounds 3 RabbitMQ=amqp://guest:guest@127.0.0.1:5673=1234
//
// names a broker, its address, and its process id. The same name may be repeated with an amqps address, and with the address and the
// process ids of a cluster: 1235,1236,1237.
//
//  1. loads.go lists the loads; warren.go starts a fresh Warren for each.
//  2. turn.go runs one load against one broker, mostly with warren perf, while process.go measures the cost.
//  3. Each result is appended to a file immediately. results.go evaluates that file, and report.go writes the report.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// options are the command line arguments.
type options struct {
	warren, cert, key             string
	rounds                        int
	lasts, warmup                 time.Duration
	only, skip                    *regexp.Regexp
	unsynced                      string
	results, page, details, chart string
	peers                         []peer
}

// peer is a broker, or a cluster, at one address.
type peer struct {
	name, uri string
	pids      []int
}

func parsePeer(text string) (p peer, err error) {
	wrong := fmt.Errorf("%q: a broker is NAME=URI=PID[,PID...], such as RabbitMQ=amqp://guest:guest@127.0.0.1:5673=1234", text)
	parts := strings.Split(text, "=")
	if len(parts) != 3 || slices.Contains([]string{"", warren, disk}, parts[0]) || !strings.HasPrefix(parts[1], "amqp") {
		return p, wrong
	}
	p.name, p.uri = parts[0], parts[1]
	for word := range strings.SplitSeq(parts[2], ",") {
		pid, err := strconv.Atoi(word)
		if err != nil || pid <= 0 {
			return p, wrong
		}
		p.pids = append(p.pids, pid)
	}
	return p, nil
}

// takes reports whether a load applies to this address.
func (p *peer) takes(l *load) bool {
	return len(p.pids) > 1 == l.is(threeNodes) && strings.HasPrefix(p.uri, "amqps:") == l.is(overTLS) && !l.is(atRest+"start")
}

func parse(args []string) (*options, error) {
	o := &options{only: regexp.MustCompile(""), skip: regexp.MustCompile("^$")}
	f := flag.NewFlagSet("peers", flag.ExitOnError)
	f.StringVar(&o.warren, "warren", "bin/warren", "the program")
	f.IntVar(&o.rounds, "rounds", 3, "how often each broker gets each load; 0: only write the tables")
	f.DurationVar(&o.lasts, "time", 5*time.Second, "how long a load is measured")
	f.DurationVar(&o.warmup, "warmup", 300*time.Millisecond, "how long it runs before that")
	f.TextVar(o.only, "only", o.only, "only the loads whose names match this regular expression")
	f.TextVar(o.skip, "skip", o.skip, "not the loads whose names match this one")
	f.StringVar(&o.cert, "cert", "", "a self-signed certificate for 127.0.0.1 that all brokers use; without it there are no loads over TLS")
	f.StringVar(&o.key, "key", "", "its key")
	f.StringVar(&o.unsynced, "unsynced", "RabbitMQ", "the brokers, with commas, that sync before they confirm only in quorum queues")
	f.StringVar(&o.results, "results", "bin/peers.jsonl", "the file that results are added to; the tables show all that it has")
	f.StringVar(&o.page, "table", "", "a page that gets the tables, between <!-- peers --> and <!-- /peers -->; without it they are printed")
	f.StringVar(&o.details, "details", "", "write all figures to this page, which lies beside that one")
	f.StringVar(&o.chart, "chart", "", "write a chart to this file, as SVG")
	_ = f.Parse(args) // it exits on an error
	for _, text := range f.Args() {
		p, err := parsePeer(text)
		if err != nil {
			return nil, err
		}
		o.peers = append(o.peers, p)
	}
	return o, nil
}

func main() {
	if err := compare(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

// compare measures until it is done or interrupted, and reports the results so far.
func compare(args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for round := range o.rounds {
		for i := range loads {
			if err := o.inTurns(ctx, &loads[i], round); err != nil {
				return err
			}
		}
	}
	all, err := readResults(o.results)
	if err != nil {
		return err
	}
	return all.write(o)
}

// inTurns runs a load against each broker. A failure is recorded as that broker's result.
func (o *options) inTurns(ctx context.Context, l *load, round int) error {
	used := round > 0 && l.is(atRest) // the other brokers are fresh only once
	if !o.only.MatchString(l.name) || o.skip.MatchString(l.name) || used || l.is(overTLS) && o.cert == "" {
		return nil
	}
	brokers := []peer{{name: warren}}
	for _, p := range o.peers {
		if p.takes(l) {
			brokers = append(brokers, p)
		}
	}
	if round == 0 && l.durable() && l.has("-c") && !l.has("-r") && !l.is(atRest) {
		brokers = append(brokers, peer{name: disk})
	}
	for i := range brokers {
		t := &turn{options: o, load: l, peer: brokers[(i+round)%len(brokers)]} // rotates, so no broker is always first
		began := time.Now()
		f, err := t.run(ctx)
		if ctx.Err() != nil {
			return nil
		}
		r := result{Load: l.name, Broker: t.peer.name, At: began.UTC(), Seconds: o.lasts.Seconds(), figures: f}
		r.Unsynced = l.durable() && !l.has("-qq") && slices.Contains(strings.Split(o.unsynced, ","), r.Broker)
		said := fmt.Sprintf("%s/s, %s µs each", amount(f.Rate), short(f.CPU))
		if err != nil {
			r.Failure, said = err.Error(), "FAILED: "+err.Error()
		}
		fmt.Fprintf(os.Stderr, "round %d, %s, %s (%.1f s): %s\n", round+1, l.name, r.Broker, time.Since(began).Seconds(), said)
		if err := r.appendTo(o.results); err != nil {
			return err
		}
	}
	return nil
}
