package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// The broker names for the results of Warren and of the plain disk.
const warren, disk = "Warren", "disk"

// figures are the measurements of one turn. 0: not measured.
type figures struct {
	Count, Rate            float64 // messages, and how many a second
	CPU, Client            float64 // microseconds of processor time each, of the broker and of the load generator
	Delivery50, Delivery99 float64 // milliseconds
	Confirm50, Confirm99   float64
	Start                  float64
	Memory                 float64 // peak, MiB
	Written                float64 // bytes to the disk for each byte of a body
	Syncs                  float64 // flushes of all disks for each message
}

func rate(f *figures) float64       { return f.Rate }
func cpu(f *figures) float64        { return f.CPU }
func confirm99(f *figures) float64  { return f.Confirm99 }
func delivery99(f *figures) float64 { return f.Delivery99 }

// result is a line of the results file.
type result struct {
	Load, Broker string
	At           time.Time
	Seconds      float64 // configured duration of the load
	Unsynced     bool    `json:",omitempty"` // the broker confirms without the sync that the load asks for
	Failure      string  `json:",omitempty"`
	figures
}

func (r *result) appendTo(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(r), file.Close())
}

// results are in the order in which they were measured.
type results []result

func readResults(path string) (all results, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") { // an empty file is an error
		var r result
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, len(all)+1, err)
		}
		all = append(all, r)
	}
	return all, nil
}

// brokers returns their names, Warren first.
func (all results) brokers() []string {
	names := []string{warren}
	for _, r := range all {
		if r.Broker != disk && !slices.Contains(names, r.Broker) {
			names = append(names, r.Broker)
		}
	}
	return names
}

// row is the results of one load.
type row struct {
	*load
	brokers []string
	turns   map[string]results // by broker
}

// rows returns the loads that have results.
func (all results) rows() (list []row) {
	for i := range loads {
		r := row{&loads[i], all.brokers(), map[string]results{}}
		for _, one := range all {
			if one.Load == r.name {
				r.turns[one.Broker] = append(r.turns[one.Broker], one)
			}
		}
		if len(r.turns) > 0 {
			list = append(list, r)
		}
	}
	return list
}

// sorted returns a figure from each of a broker's successful turns, sorted; a single 0 if there is none.
func (r *row) sorted(broker string, figure func(*figures) float64) []float64 {
	var values []float64
	for _, t := range r.turns[broker] {
		if t.Failure == "" {
			values = append(values, figure(&t.figures))
		}
	}
	if len(values) == 0 {
		return []float64{0}
	}
	slices.Sort(values)
	return values
}

// of returns the median of a figure.
func (r *row) of(broker string, figure func(*figures) float64) float64 {
	values := r.sorted(broker, figure)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// memory returns the lowest of a broker's peaks. A broker that keeps running retains the memory of the previous round's heaviest load.
func (r *row) memory(broker string) float64 {
	return r.sorted(broker, func(f *figures) float64 { return f.Memory })[0]
}

func (r *row) own(figure func(*figures) float64) float64 { return r.of(warren, figure) }

// fastest returns the highest rate of the other brokers, or of those that sync where the load asks for it.
func (r *row) fastest(syncing bool) (best float64) {
	for _, b := range r.brokers[1:] {
		if len(r.turns[b]) > 0 && (!syncing || !r.turns[b][0].Unsynced) {
			best = max(best, r.of(b, rate))
		}
	}
	return best
}

// above reports whether Warren's figure is above that of another broker.
func (r *row) above(figure func(*figures) float64) bool {
	return slices.ContainsFunc(r.brokers[1:], func(b string) bool { return r.of(b, figure) > 0 && r.of(b, figure) < r.own(figure) })
}

// Warren's rate should be leadLeast times that of the best broker that syncs, or diskLeast times that of the disk.
const leadLeast, diskLeast = 1.5, 0.8

// misses names the targets that Warren does not reach.
func (r *row) misses() (list []string) {
	nearDisk := r.of(disk, rate) > 0 && r.own(rate) >= diskLeast*r.of(disk, rate)
	if !r.has("-r") && r.own(rate) < leadLeast*r.fastest(true) && !nearDisk {
		list = append(list, "rate")
	}
	if r.above(cpu) {
		list = append(list, "CPU")
	}
	if r.above(confirm99) {
		list = append(list, "confirm")
	}
	if r.own(confirm99) > 0 && r.own(delivery99) > r.own(confirm99) || r.own(confirm99) == 0 && r.has("-r") && r.above(delivery99) {
		list = append(list, "delivery")
	}
	return list
}

// failures lists how often each broker has failed.
func (r *row) failures() (list []string) {
	for _, b := range r.brokers {
		failed := slices.DeleteFunc(slices.Clone(r.turns[b]), func(t result) bool { return t.Failure == "" })
		if len(failed) > 0 {
			list = append(list, fmt.Sprintf("(%s failed %d of %d)", b, len(failed), len(r.turns[b])))
		}
	}
	return list
}
