// Command history drives one, three or more real nodes with many kinds of load at the same time, injects random faults, and checks what each
// client observed: see the rules in judge.go.
//
//  1. A cluster starts the nodes, with proxies on their connections to each other and to etcd.
//  2. Every load has its own queues, producer and consumers, and records in its loadRun what was sent, answered, delivered and settled.
//  3. Meanwhile faults are injected one after another (faults.go), and operator actions run (operator.go). After each, all clients must be served again.
//  4. At the end all queues are drained, and each loadRun is checked.
//
// The seed determines the faults, their targets and durations, and what is published, but not how the processes are scheduled.
package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

type options struct {
	binary string
	nodes  int
	lasts  time.Duration
	seed   uint64
	faults string
	loads  string
	keep   string
	drives string
	light  bool
}

func main() {
	var o options
	flag.StringVar(&o.binary, "warren", "bin/warren", "the broker's binary")
	flag.IntVar(&o.nodes, "nodes", 3, "nodes that hold queues: 1, 3 or more. From 4 on, groups move, and clients use nodes that are not their members")
	flag.DurationVar(&o.lasts, "for", 2*time.Minute, "for how long faults are made")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().Unix()), "what fixes loads and faults")
	flag.StringVar(&o.faults, "faults", "", "only these faults, with commas between them. Default: all")
	flag.StringVar(&o.loads, "loads", "", "only these loads. Default: the same")
	flag.StringVar(&o.keep, "dir", "", "where data and logs go, and stay. Default: a directory that is removed if no rule was broken")
	flag.BoolVar(&o.light, "light", false, "the same loads, slower and with small bodies: for measuring waits on a machine that the full ones saturate")
	flag.StringVar(&o.drives, "drives", "", "gives each node a drive that can lose its power: ext4, ext4-nojournal, xfs or btrfs, perhaps with options as in ext4,data=writeback. Needs root")
	flag.Parse()
	code, err := exitCode(&o)
	if err != nil {
		fmt.Fprintln(os.Stderr, "history:", err)
		code = 2
	}
	os.Exit(code)
}

// exitCode runs the program, and returns 1 if a rule was broken.
func exitCode(o *options) (int, error) {
	if o.drives != "" && os.Getenv(apart) == "" {
		return runApart()
	}
	broken, err := run(o)
	return min(broken, 1), err
}

// run returns how often a rule was broken.
func run(o *options) (broken int, err error) {
	dir := o.keep
	if dir == "" {
		if dir, err = os.MkdirTemp("", "warren-history"); err != nil {
			return 0, err
		}
	}
	if o.binary, err = filepath.Abs(o.binary); err != nil {
		return 0, err
	}
	fmt.Printf("history: %d nodes for %v, seed %d; data and logs in %s\n", o.nodes, o.lasts, o.seed, dir)
	c, err := startCluster(o.binary, dir, o.drives, o.nodes)
	defer c.stop()
	if err != nil {
		return 0, err
	}
	j := &judge{began: time.Now()}
	w := &world{cluster: c, judge: j, random: rand.New(rand.NewPCG(o.seed, 1)), over: make(chan struct{})}
	c.served, c.backup = w.served, w.backup
	if err := w.begin(o.loads, o.light); err != nil {
		return 0, err
	}
	w.clients.Go(func() {
		if err := w.disk.run(dir, w.over); err != nil {
			fmt.Println("history: the disk is not measured:", err)
		}
	})
	err = w.injectFaults(o.faults, o.lasts)
	if err != nil {
		j.breaks(ruleService, "%v", err)
	}
	w.end()
	if err != nil {
		c.dump()
	}
	for _, n := range c.nodes {
		j.checkLog(n.log)
	}
	broken = j.report(os.Stdout, w.courses)
	if broken == 0 && o.keep == "" {
		c.stop()
		return 0, os.RemoveAll(dir)
	}
	fmt.Printf("history: %d nodes, seed %d; data and logs are left in %s\n", o.nodes, o.seed, dir)
	return broken, nil
}

// world is a cluster with its loads.
type world struct {
	cluster *cluster
	judge   *judge
	random  *rand.Rand
	disk    diskProbe
	courses []*loadRun
	over    chan struct{}
	clients sync.WaitGroup
}

// begin starts the loads that were asked for.
func (w *world) begin(names string, light bool) error {
	chosen := strings.Split(names, ",")
	for i, l := range allLoads() {
		if names != "" && !slices.Contains(chosen, l.name) {
			continue
		}
		if light {
			l.lighten()
		}
		c := newLoadRun(l, w.judge, uint64(i))
		c.cluster = w.cluster
		c.where = w.cluster.anywhere(w.random.Uint64())
		w.courses = append(w.courses, c)
		if err := c.declare(); err != nil {
			return fmt.Errorf("load %s: %w", l.name, err)
		}
		for _, client := range c.clients() {
			w.clients.Go(func() { client(w.over) })
		}
	}
	if len(w.courses) == 0 {
		return fmt.Errorf("there is no load %q", names)
	}
	return nil
}

// end stops the producers, lets the consumers drain the queues, and stops them too.
func (w *world) end() {
	w.cluster.heal()
	for _, c := range w.courses {
		c.ending.Store(true)
	}
	least, since := w.rest(), time.Now()
	for rest := least; rest > 0; rest = w.rest() {
		if rest < least {
			least, since = rest, time.Now()
		} else if time.Since(since) > restTime {
			w.cluster.dump() // for diagnosis
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	close(w.over)
	w.clients.Wait()
}

// restTime is how long the final drain may go without progress. On a slow disk the whole drain takes longer, although nothing is lost.
const restTime = 90 * time.Second

// rest returns how many messages must still be delivered.
func (w *world) rest() (sum int) {
	for _, c := range w.courses {
		sum += c.rest()
	}
	return sum
}
