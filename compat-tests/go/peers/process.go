package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sample holds the system's counters at one moment.
type sample struct {
	at          time.Time
	cpu, client float64 // seconds of processor time: of the broker's processes, and of the load generator
	memory      float64 // MiB resident
	written     float64 // bytes to the disk
	flushes     float64 // of all disks
}

// samples are in chronological order.
type samples []sample

// samplePause is the time between two samples. Values between them are interpolated linearly.
const samplePause = 40 * time.Millisecond

// watch takes samples until stop is called.
func watch(broker []int, client int) (stop func() samples) {
	list, done, ended := samples{takeSample(broker, client)}, make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for running := true; running; {
			select {
			case <-time.After(samplePause):
			case <-done:
				running = false
			}
			s := takeSample(broker, client)
			s.client = max(s.client, list[len(list)-1].client) // it may have ended
			list = append(list, s)
		}
	}()
	return func() samples {
		close(done)
		<-ended
		return list
	}
}

// cost returns the cost per message of count messages that were handled in the given seconds after from. Connections are opened before that
// period, and closed after it.
func (list samples) cost(from time.Time, seconds, count float64) figures {
	until := from.Add(time.Duration(seconds * float64(time.Second)))
	each := func(of func(s *sample) float64) float64 { return (list.at(until, of) - list.at(from, of)) / count }
	f := figures{
		Count: count, Rate: count / seconds,
		CPU:     each(func(s *sample) float64 { return s.cpu * 1e6 }),
		Client:  each(func(s *sample) float64 { return s.client * 1e6 }),
		Written: each(func(s *sample) float64 { return s.written }),
		Syncs:   each(func(s *sample) float64 { return s.flushes }),
	}
	for _, s := range list {
		f.Memory = max(f.Memory, s.memory)
	}
	return f
}

// at returns a counter's value at a moment.
func (list samples) at(moment time.Time, of func(s *sample) float64) float64 {
	i := slices.IndexFunc(list, func(s sample) bool { return s.at.After(moment) })
	switch i {
	case -1:
		return of(&list[len(list)-1])
	case 0:
		return of(&list[0])
	}
	a, b := &list[i-1], &list[i]
	return of(a) + (of(b)-of(a))*moment.Sub(a.at).Seconds()/b.at.Sub(a.at).Seconds()
}

// takeSample reads the counters. Processes that have ended, or may not be read, count as 0.
func takeSample(broker []int, client int) sample {
	s := sample{at: time.Now(), client: processorTime(client)}
	for _, pid := range broker {
		s.cpu += processorTime(pid)
		s.memory += field(read(fmt.Sprintf("/proc/%d/status", pid)), "VmRSS:") / 1024
		s.written += field(read(fmt.Sprintf("/proc/%d/io", pid)), "write_bytes:")
	}
	for _, disk := range disks {
		if fields := strings.Fields(read(disk)); len(fields) > flushField {
			s.flushes += number(fields[flushField])
		}
	}
	return s
}

// processorTime reads the clock that clock_getcpuclockid(3) names. /proc counts in steps of 10 ms, too coarse for small loads.
func processorTime(pid int) float64 {
	var t unix.Timespec
	_ = unix.ClockGettime(int32(^pid<<3|2), &t)
	return float64(t.Nano()) / 1e9
}

func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

var disks, _ = filepath.Glob("/sys/block/*/stat")

// flushField is the index of the flush count in a disk's statistics.
const flushField = 15

func number(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	return n
}

// field returns the number after a name.
func field(text, name string) float64 {
	_, rest, _ := strings.Cut(text, name)
	if fields := strings.Fields(rest); len(fields) > 0 {
		return number(fields[0])
	}
	return 0
}
