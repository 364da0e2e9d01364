package perf

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/redact"
	"github.com/warrenmq/warren/cmd/warren/internal/amqpurl"
)

// interval is what happened between two lines.
type interval struct {
	Seconds  float64  `json:"seconds"` // from the start of the load to the interval's end
	Lasted   float64  `json:"lasted"`
	Counts   counts   `json:"counts"`
	Delivery *latency `json:"delivery_latency_us,omitempty"`
	Confirm  *latency `json:"confirm_latency_us,omitempty"`
}

// result is how a load went.
type result struct {
	ID        string     `json:"id"`
	Command   []string   `json:"command"`
	Began     time.Time  `json:"began"`
	Seconds   float64    `json:"seconds"`
	Counts    counts     `json:"counts"`
	SendRate  float64    `json:"sending_rate"`
	Rate      float64    `json:"receiving_rate"`
	Delivery  *latency   `json:"delivery_latency_us,omitempty"`
	Confirm   *latency   `json:"confirm_latency_us,omitempty"`
	Intervals []interval `json:"intervals"`
}

// watch prints a line each interval, until done is closed.
func (t *test) watch(out io.Writer, done <-chan struct{}) {
	if t.json == "-" {
		out = io.Discard
	}
	delivery, confirm := latencies(), latencies()
	before, last := counts{}, time.Duration(0)
	note := func() {
		now := t.counted()
		d, c := latencies(), latencies()
		for _, m := range t.meters {
			m.take(d, c)
		}
		delivery.Merge(d)
		confirm.Merge(c)
		elapsed := time.Since(t.began)
		i := interval{elapsed.Seconds(), (elapsed - last).Seconds(), now.since(before), latencyOf(d), latencyOf(c)}
		before, last = now, elapsed
		t.result.Intervals = append(t.result.Intervals, i)
		fmt.Fprintln(out, t.line(&i))
	}
	leftOut, from := counts{}, time.Duration(0) // of the warm-up
	for running := true; running; {
		next, warming := last.Truncate(t.interval)+t.interval, last < t.warmup
		if warming {
			next = min(next, t.warmup)
		}
		select {
		case <-time.After(next - time.Since(t.began)):
			if note(); warming && last >= t.warmup {
				leftOut, from = before, last
				delivery.Reset()
				confirm.Reset()
			}
		case <-done:
			running = false
		}
	}
	if time.Since(t.began)-last > t.interval/10 || last == 0 {
		note()
	}
	r := &t.result
	for _, m := range t.meters {
		m.take(delivery, confirm)
	}
	until := time.Since(t.began)
	if until-t.quiet > from {
		until -= t.quiet
	}
	if over := t.warmup + t.lasts; t.lasts > 0 && over > from { // the wait for the last confirms is no part of a rate
		until = min(until, over)
	}
	r.ID, r.Command, r.Counts = t.id, t.command(), t.counted().since(leftOut)
	r.Began, r.Seconds = t.began.Add(from).UTC(), (until - from).Seconds()
	if t.sentAll > from { // nor is the wait for consumers part of the sending rate
		until = min(until, t.sentAll)
	}
	r.SendRate, r.Rate = float64(r.Counts.Sent)/(until-from).Seconds(), float64(r.Counts.Received)/r.Seconds
	r.Delivery, r.Confirm = latencyOf(delivery), latencyOf(confirm)
}

// command returns the command line, without passwords.
func (t *test) command() (words []string) {
	for _, word := range os.Args {
		for _, uri := range t.uris {
			word = strings.ReplaceAll(word, uri, amqpurl.Redacted(uri))
		}
		words = append(words, redact.URLs(word)) // a URI that a later flag overrides is not in uris
	}
	return words
}

// line formats an interval for printing.
func (t *test) line(i *interval) string {
	parts := []string{fmt.Sprintf("id: %s, time %.3f s", t.id, i.Seconds)}
	rate := func(name string, n uint64, show bool) {
		if show {
			parts = append(parts, fmt.Sprintf("%s: %.0f msg/s", name, float64(n)/i.Lasted))
		}
	}
	rate("sent", i.Counts.Sent, len(t.producers) > 0)
	rate("returned", i.Counts.Returned, t.mandatory())
	rate("confirmed", i.Counts.Confirmed, t.confirm > 0)
	rate("nacked", i.Counts.Nacked, t.confirm > 0)
	rate("received", i.Counts.Received, len(t.consumers) > 0)
	if i.Delivery != nil {
		parts = append(parts, "min/median/75th/95th/99th consumer latency: "+i.Delivery.String())
	}
	if i.Confirm != nil {
		parts = append(parts, "confirm latency: "+i.Confirm.String())
	}
	return strings.Join(parts, ", ")
}

// String formats the latencies as the lines show them.
func (l *latency) String() string {
	return fmt.Sprintf("%d/%d/%d/%d/%d µs", l.Min, l.P50, l.P75, l.P95, l.P99)
}

// summarise prints how the whole load went.
func (t *test) summarise(out io.Writer) {
	r := &t.result
	if t.json == "-" || r.Seconds == 0 {
		return
	}
	if len(t.producers) > 0 {
		fmt.Fprintf(out, "id: %s, sending rate avg: %.0f msg/s\n", t.id, r.SendRate)
	}
	if len(t.consumers) > 0 {
		fmt.Fprintf(out, "id: %s, receiving rate avg: %.0f msg/s\n", t.id, r.Rate)
	}
	for _, of := range []struct {
		name string
		*latency
	}{{"consumer", r.Delivery}, {"confirm", r.Confirm}} {
		if l := of.latency; l != nil {
			fmt.Fprintf(out, "id: %s, %s latency min/median/75th/95th/99th/99.9th/max: %d/%d/%d/%d/%d/%d/%d µs\n", t.id, of.name, l.Min, l.P50, l.P75, l.P95, l.P99, l.P999, l.Max)
		}
	}
}

// checkFiles fails for a file that cannot be written, before a run of hours is made for it.
func (o *options) checkFiles() error {
	for _, f := range []struct{ flag, name string }{{"--json", o.json}, {"--output-file", o.csv}, {"--html", o.html}} {
		if f.name == "" || f.flag == "--json" && f.name == "-" {
			continue
		}
		if err := mayWrite(f.name); err != nil {
			return fmt.Errorf("%s: %w", f.flag, err)
		}
	}
	return nil
}

// mayWrite tries to open a file for writing, and leaves it as it was. It spares pipes, whose reader would see their end.
func mayWrite(name string) error {
	info, absent := os.Lstat(name)
	if absent == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return nil
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err = f.Close(); absent != nil {
		err = errors.Join(err, os.Remove(name))
	}
	return err
}

// write writes the files that were asked for.
func (t *test) write(out io.Writer) error {
	var failed error
	if t.json == "-" {
		failed = writeJSON(out, &t.result)
	} else {
		failed = toFile(t.json, func(w io.Writer) error { return writeJSON(w, &t.result) })
	}
	return errors.Join(failed, toFile(t.csv, t.result.writeCSV), toFile(t.html, t.result.writeHTML))
}

func writeJSON(w io.Writer, r *result) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r)
}

func toFile(name string, write func(io.Writer) error) error {
	if name == "" {
		return nil
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

func (r *result) writeCSV(w io.Writer) error {
	rows := [][]string{{
		"id", "time (s)", "published (msg/s)", "returned (msg/s)", "confirmed (msg/s)", "nacked (msg/s)", "received (msg/s)",
		"min consumer latency (µs)", "median consumer latency (µs)", "75th p. consumer latency (µs)", "95th p. consumer latency (µs)", "99th p. consumer latency (µs)",
		"min confirm latency (µs)", "median confirm latency (µs)", "75th p. confirm latency (µs)", "95th p. confirm latency (µs)", "99th p. confirm latency (µs)",
	}}
	for i := range r.Intervals {
		n := &r.Intervals[i]
		row := []string{api.Inert(r.ID), strconv.FormatFloat(n.Seconds, 'f', 3, 64)}
		for _, count := range []uint64{n.Counts.Sent, n.Counts.Returned, n.Counts.Confirmed, n.Counts.Nacked, n.Counts.Received} {
			row = append(row, strconv.FormatFloat(float64(count)/n.Lasted, 'f', 0, 64))
		}
		for _, l := range []*latency{n.Delivery, n.Confirm} {
			if l == nil {
				row = append(row, "", "", "", "", "")
				continue
			}
			for _, v := range []int64{l.Min, l.P50, l.P75, l.P95, l.P99} {
				row = append(row, strconv.FormatInt(v, 10))
			}
		}
		rows = append(rows, row)
	}
	return csv.NewWriter(w).WriteAll(rows)
}
