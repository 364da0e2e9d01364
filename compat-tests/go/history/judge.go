package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// The rules. Each is about what a client observes, and none about the broker's internals.
const (
	ruleLost      = "nothing that was confirmed is lost"
	ruleRefused   = "no queue that refused a message has it"
	ruleBack      = "nothing that was settled comes back"
	ruleFlag      = "what comes again is flagged"
	ruleOrder     = "the messages of a producer come in order"
	ruleGap       = "no message is skipped on the way to a queue's only consumer"
	ruleEarly     = "nothing comes early"
	ruleContent   = "bodies and headers are what was sent"
	ruleStranger  = "nothing comes that was not sent here"
	ruleExclusive = "a queue that lives with its connection goes with it"
	ruleBackup    = "a backup has what was confirmed before it, and not acknowledged"
	ruleOwnFault  = "no node logs a fault in its own code"
	ruleService   = "when a fault is over, everybody is served"
)

// judge counts the violations of each rule, and keeps the first few.
type judge struct {
	began time.Time
	mu    sync.Mutex
	times map[string]int
	first map[string][]string
	gaps  map[string]gaps
	made  []string // the faults, with their times
}

// madeFault is a fault that is over.
type madeFault struct {
	kind, nodes string
	began       time.Time
	longest     wait          // of the producers that could be served
	stayed      time.Duration // the longest wait of those that stayed with a broken node
	sync        time.Duration // the longest sync of the diskProbe
}

// gaps holds the longest times without a confirm, over all loads, around the faults of one kind.
type gaps struct {
	longest []time.Duration // of the producers that could be served, for each fault
	stayed  time.Duration   // of those that stayed with a broken node
}

// examples is how many violations of a rule are shown.
const examples = 5

func (j *judge) breaks(rule, format string, values ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.times == nil {
		j.times, j.first = map[string]int{}, map[string][]string{}
	}
	j.times[rule]++
	if len(j.first[rule]) < examples {
		j.first[rule] = append(j.first[rule], fmt.Sprintf("%7.3f s  ", time.Since(j.began).Seconds())+fmt.Sprintf(format, values...))
	}
}

// fault records a fault that is over.
func (j *judge) fault(f madeFault) {
	line := fmt.Sprintf("%8.1f s  %s  %-20s took %4.1f s, %.3f s without a confirm from %+.2f s on: %s at %s; longest plain sync %.3f s",
		f.began.Sub(j.began).Seconds(), f.began.Format("15:04:05.000"), f.kind+f.nodes, time.Since(f.began).Seconds(),
		f.longest.time.Seconds(), (f.longest.ended.Sub(f.began) - f.longest.time).Seconds(), f.longest.load, f.longest.node, f.sync.Seconds())
	fmt.Println(line)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.made = append(j.made, line)
	if j.gaps == nil {
		j.gaps = map[string]gaps{}
	}
	before := j.gaps[f.kind]
	j.gaps[f.kind] = gaps{append(before.longest, f.longest.time), max(before.stayed, f.stayed)}
}

// checkLog looks for faults that a node has found in itself, and got around.
func (j *judge) checkLog(file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		j.breaks(ruleOwnFault, "%v", err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "please report this") {
			j.breaks(ruleOwnFault, "%s: %s", file, strings.TrimSpace(line))
		}
	}
}

// report runs the final checks, and prints the results.
func (j *judge) report(out io.Writer, courses []*loadRun) (broken int) {
	fmt.Fprintf(out, "\n%-14s %10s %10s %10s %10s\n", "load", "sent", "confirmed", "refused", "came again")
	for _, c := range courses {
		c.close()
		sent, confirmed, refused, again := c.sums()
		fmt.Fprintf(out, "%-14s %10d %10d %10d %10d\n", c.name, sent, confirmed, refused, again)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.gaps) > 0 {
		fmt.Fprintln(out, "\nlongest time without a confirm of a load, by fault:")
		fmt.Fprintf(out, "  %-32s %5s %10s %10s  %s\n", "", "times", "median", "longest", "staying with a broken node")
		for _, fault := range slices.Sorted(maps.Keys(j.gaps)) {
			waits := slices.Sorted(slices.Values(j.gaps[fault].longest))
			fmt.Fprintf(out, "  %-32s %5d %8.3f s %8.3f s %8.3f s\n", fault, len(waits), waits[len(waits)/2].Seconds(), waits[len(waits)-1].Seconds(), j.gaps[fault].stayed.Seconds())
		}
	}
	for _, rule := range slices.Sorted(maps.Keys(j.times)) {
		broken += j.times[rule]
		fmt.Fprintf(out, "\nBROKEN %d times: %s\n", j.times[rule], rule)
		for _, line := range j.first[rule] {
			fmt.Fprintln(out, "  "+line)
		}
	}
	if broken == 0 {
		fmt.Fprintln(out, "\nno rule was broken")
		return 0
	}
	fmt.Fprintln(out, "\nmeanwhile, from when on and for how long:")
	for _, line := range j.made {
		fmt.Fprintln(out, line)
	}
	return broken
}
