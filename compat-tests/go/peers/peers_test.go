package main

import (
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestPeersGetTheLoadsOfTheirAddress: a cluster those for three nodes, an amqps address those over TLS.
func TestPeersGetTheLoadsOfTheirAddress(t *testing.T) {
	names := []string{"16 B", overTLS + "1 KiB", threeNodes + "16 B", atRest + "start with an empty directory"}
	for text, want := range map[string]string{"A=amqp://h=1": names[0], "A=amqps://h=1": names[1], "A=amqp://h=1,2,3": names[2]} {
		p, err := parsePeer(text)
		got := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !p.takes(&load{name: name}) })
		if err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%s takes %q; %v", text, got, err)
		}
	}
	for _, text := range []string{"A=amqp://h", "A=amqp://h=", "A=amqp://h=1,x", "A=amqp://h=0", "A=h=1", "=amqp://h=1", "Warren=amqp://h=1"} {
		if _, err := parse([]string{text}); err == nil {
			t.Errorf("%s is taken", text)
		}
	}
}

// TestMisses: each aim is missed just beyond its limit.
func TestMisses(t *testing.T) {
	for _, c := range []struct {
		load string
		own  figures
		want string
	}{
		{"1 KiB", figures{Rate: 150, CPU: 4, Confirm99: 2, Delivery99: 2}, ""},
		{"1 KiB", figures{Rate: 149}, "rate"},
		{"1 KiB", figures{Rate: 150, CPU: 4.1, Confirm99: 2.1, Delivery99: 2.2}, "CPU confirm delivery"},
		{"1 MiB", figures{Rate: 80}, ""},
		{"1 MiB", figures{Rate: 79}, "rate"},
		{"1,000 a second", figures{Rate: 100, CPU: 5}, "CPU"},
		{"1,000 a second, transient", figures{Rate: 100, Delivery99: 3.1}, "delivery"},
		{"16 B, transient, no confirms", figures{Rate: 150, Delivery99: 3.1}, ""},
	} {
		all := results{
			{Load: c.load, Broker: warren, figures: c.own},
			{Load: c.load, Broker: "syncs", figures: figures{Rate: 100, CPU: 4, Confirm99: 9, Delivery99: 3}},
			{Load: c.load, Broker: "does not", Unsynced: true, figures: figures{Rate: 900, CPU: 9, Confirm99: 2}},
			{Load: c.load, Broker: "fails", Failure: "it hangs", figures: figures{Rate: 900, CPU: 1}},
			{Load: "1 MiB", Broker: disk, figures: figures{Rate: 100}},
		}
		rows := all.rows()
		r := rows[slices.IndexFunc(rows, func(r row) bool { return r.name == c.load })]
		if got := strings.Join(r.misses(), " "); got != c.want {
			t.Errorf("%s, %+v misses %q, want %q", c.load, c.own, got, c.want)
		}
	}
}

// TestTablesComeFromTheFile, with medians of the turns that did not fail.
func TestTablesComeFromTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results")
	for _, r := range (results{
		{Load: "1 KiB", Broker: "A", Unsynced: true, figures: figures{Rate: 400}},
		{Load: "1 KiB", Broker: "B", figures: figures{Rate: 90, Memory: 30}},
		{Load: "1 KiB", Broker: "B", Failure: "it hangs"},
		{Load: "1 KiB", Broker: "B", figures: figures{Rate: 110, Memory: 300}},
		{Load: "1 KiB", Broker: warren, figures: figures{Rate: 900}},
		{Load: "1 KiB", Broker: warren, figures: figures{Rate: 100}},
		{Load: "1 KiB", Broker: warren, figures: figures{Rate: 200}},
		{Load: "1 KiB", Broker: disk, figures: figures{Rate: 800}},
		{Load: threeNodes + "16 B", Broker: warren, figures: figures{Rate: 20000}},
		{Load: growing + "1 queue, 1 producer and consumer", Broker: warren, figures: figures{CPU: 2}},
		{Load: growing + "100 queues", Broker: warren, figures: figures{CPU: 7}},
	}) {
		if err := r.appendTo(path); err != nil {
			t.Fatal(err)
		}
	}
	all, err := readResults(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"Warren / A / B", "| 1 KiB | 200 / 400 / 100 | 0.50 | 2.00 | 0.25 |", "| - / - / 30 |", "(B failed 1 of 3)", "| 16 B | 20 k / - / - | - |", "| 100 queues | - | 7.00 / - / - | 3.50 |",
	} {
		if text := all.summary(); !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}

// TestCostIsThatOfTheMeasuredTime: what connections cost before and after it does not count.
func TestCostIsThatOfTheMeasuredTime(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	list := samples{{at: at(0)}, {at: at(1000), cpu: 5}, {at: at(2000), cpu: 6, memory: 30}, {at: at(3000), cpu: 8}, {at: at(4000), cpu: 20}}
	if f := list.cost(at(1500), 1, 1000); math.Abs(f.CPU-1500) > 1e-6 || f.Rate != 1000 || f.Memory != 30 {
		t.Errorf("%+v", f)
	}
}
