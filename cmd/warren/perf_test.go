package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestPerf: loads as PerfTest's users type them, against a real broker; what is counted agrees, and reports say how it went.
func TestPerf(t *testing.T) {
	p := run(t, t.TempDir())
	uri := "amqp://guest:guest@" + p.addr
	perf := func(args ...string) (printed string, code int) {
		c := exec.Command(binary, append([]string{"perf", "-h", uri}, args...)...)
		out, _ := c.CombinedOutput() // ProcessState has what there is to know
		return string(out), c.ProcessState.ExitCode()
	}
	type counts struct{ Sent, Confirmed, Nacked, Returned, Received uint64 }
	for _, c := range []struct {
		args string
		want counts
	}{
		{"-C 1000 -c 50 -f persistent -f mandatory -q 100 -A 10 -s 100", counts{Sent: 1000, Confirmed: 1000, Received: 1000}},
		{"-x 2 -y 3 -C 300 -a -r 5000 -K -e amq.fanout -t fanout -p -u nobody -y 0", counts{Sent: 600}},
		{"-qq -u quorum -C 200 -c 1 -mp priority=3,team=a", counts{Sent: 200, Confirmed: 200, Received: 200}},
		{"-sq -u stream -C 200 -c 200 -ad false", counts{Sent: 200, Confirmed: 200, Received: 200}},
		{"-qp q-%d -qpt 3 -x 3 -y 3 -C 100 -s 300000", counts{Sent: 300, Received: 300}},
		{"-qp each-%d -qpt 3 --every-queue -qa x-max-length=10,x-overflow=reject-publish -y 0 -C 33 -c 1", counts{Sent: 33, Confirmed: 30, Nacked: 3}},
		{"-x 40 -y 40 -C 5 -c 5 -r 100 -prsd 0.05 -s 5000", counts{Sent: 200, Confirmed: 200, Received: 200}},
		{"-u full -qa x-max-length=10,x-overflow=reject-publish -y 0 -C 30 -c 1", counts{Sent: 30, Confirmed: 10, Nacked: 20}},
		{"-k key -C 7 -qa x-dead-letter-exchange=t", counts{Sent: 7, Received: 7}},
		{"-e amq.direct -C 7", counts{Sent: 7, Received: 7}},
		{"-u backlog -ad false -y 0 -C 100 -c 100", counts{Sent: 100, Confirmed: 100}},
		{"-u backlog -p -x 0 -y 2 -D 50 -z 60", counts{Received: 100}},
		{"-sq -u aged -ma PT1H -mlb 1gb -smssb 1mb -ll balanced -y 0 -C 9 -c 9", counts{Sent: 9, Confirmed: 9}},
		{"-u small -mlb 1kb -qa x-overflow=reject-publish -s 100 -y 0 -C 12 -c 1", counts{Sent: 12, Confirmed: 10, Nacked: 2}},
		{"-sq -u aged -p -sco next -C 1 -c 1", counts{Sent: 1, Confirmed: 1, Received: 1}},
		{"-po -C 50 -A 5", counts{Sent: 50, Received: 50}},
		{"-na -q 1 -C 1 -D 20 -z 60", counts{Sent: 1, Received: 20}},
		{"-na -re false -u refused -ad false -C 5 -D 5 -qa x-dead-letter-exchange=,x-dead-letter-routing-key=backlog", counts{Sent: 5, Received: 5}},
		{"-u backlog -p -x 0 -po -a -D 5 -z 60", counts{Received: 5}},
		{"-t fanout -K -C 7", counts{Sent: 7, Received: 7}},
		{"-p -e amq.topic -k key -y 0 -C 7", counts{Sent: 7}},
		{"-k nowhere -e amq.direct -p -u nobody -y 0 -f mandatory -C 7 -c 10", counts{Sent: 7, Confirmed: 7, Returned: 7}},
	} {
		text, code := perf(append(strings.Fields(c.args), "--json", "-")...)
		var got struct{ Counts counts }
		if err := json.Unmarshal([]byte(text), &got); err != nil || code != 0 || got.Counts != c.want {
			t.Errorf("%s: exit code %d, %+v, want %+v; %v: %.500s", c.args, code, got.Counts, c.want, err, text)
		}
	}
	var one struct {
		Seconds float64
		Counts  counts
		Confirm struct{ Median float64 } `json:"confirm_latency_us"`
	}
	text, _ := perf("-C", "500", "-c", "1", "--json", "-")
	if err := json.Unmarshal([]byte(text), &one); err != nil || one.Confirm.Median/2*500 > one.Seconds*1e6 {
		t.Errorf("%v: 500 messages, one after the other, took %v s, and half of them %v µs and more each", err, one.Seconds, one.Confirm.Median)
	}
	text, _ = perf("--warmup", "0.5", "-z", "0.25", "-vr", "1000:0.01", "-vr", "0:60", "--json", "-")
	if err := json.Unmarshal([]byte(text), &one); err != nil || one.Counts.Sent != 0 || one.Seconds > 0.5 {
		t.Errorf("%v: the warm-up is in the result: %s", err, text)
	}
	for args, want := range map[string]string{
		"--warmup -1":            "0 seconds or more",
		"-u none -p -C 1":        "no queue 'none'",
		"-x 0 -y 0":              "nobody publishes or consumes",
		"-f lasting":             "there are persistent and mandatory",
		"-vr 100":                "VALUE:SECONDS",
		"-q 5 -A 10":             "would wait for ever",
		"queue":                  "unexpected argument",
		"-mp priority=high -C 1": "a number up to 255",
	} {
		if text, code := perf(strings.Fields(args)...); code != 1 || !strings.Contains(text, want) || strings.Count(text, "\n") > 1 {
			t.Errorf("%s: exit code %d: %s", args, code, text)
		}
	}
	html, table := filepath.Join(t.TempDir(), "r.html"), filepath.Join(t.TempDir(), "r.csv")
	text, code := perf("-z", "2", "-r", "100", "-c", "10", "-d", "<b>mine</b>", "--html", html, "-o", table)
	if code != 0 || strings.Count(text, "consumer latency: ") < 2 || !strings.Contains(text, "sending rate avg: ") {
		t.Errorf("exit code %d: %s", code, text)
	}
	report, err := os.ReadFile(html)
	if err != nil || strings.Count(string(report), "<polyline") != 7 || !strings.Contains(string(report), "&lt;b&gt;mine") || strings.Contains(string(report), "guest:guest") {
		t.Errorf("%v: %s", err, report)
	}
	if rows, err := os.ReadFile(table); err != nil || strings.Count(string(rows), "\n") < 3 {
		t.Errorf("%v: %s", err, rows)
	}
}

// TestPerfsFigures are those of the load that was asked for, and it ends when that is over.
func TestPerfsFigures(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral")
	type result struct {
		Seconds   float64
		Counts    struct{ Sent, Confirmed, Returned, Received int }
		Intervals []struct{ Seconds float64 }
		took      float64 // seconds that the command ran
	}
	html := filepath.Join(t.TempDir(), "r.html")
	for _, c := range []struct {
		args  string
		told  string
		right func(r result) bool
	}{
		{args: "-D 100 -r 1000", right: func(r result) bool { return r.Counts.Received == 100 }},
		{args: "-u kept -y 0 -C 1000 -c 100", right: func(r result) bool { return r.Counts.Sent == 1000 }},
		{args: "-u kept -p -x 0 -D 15 -A 10", right: func(r result) bool { return r.Counts.Received == 15 }},
		{args: "-r 5000 -R 20 -z 0.5", right: func(r result) bool { return r.Counts.Received <= 12 }},
		{args: "-C 150 -L 15000", right: func(r result) bool { return r.Counts.Received == 150 && r.Seconds > 2 }},
		{args: "-sq -u stream -y 3 -C 100 -L 5000", right: func(r result) bool { return r.Counts.Received == 300 }},
		{args: "-p -e amq.direct -k nowhere -y 0 -f mandatory -C 3000", right: func(r result) bool { return r.Counts.Returned == 3000 }},
		{args: "-C 10 -qa x-max-length=0 -q 1", right: func(r result) bool { return r.Seconds < r.took-0.9 }}, // without the wait for more
		{args: "-r 10 --warmup 1 -z 0.5 --html " + html, right: func(r result) bool {
			n := len(r.Intervals) // one a second, and one for the rest
			return n > 0 && n <= int(r.took)+1 && r.Intervals[n-1].Seconds >= 1.4
		}},
		{args: "-p -e none -y 0 -r 100", told: "no exchange 'none'"},
		{args: "-pi 5 -u kept -C 1", told: "-pi"},
		{args: "-vr 1:1e-12", told: "VALUE:SECONDS"},
		{args: "--size-spread -1", told: "--size-spread"},
		{args: "-u spread -y 0 -C 1000 -c 100 -s 20 --size-spread 160 -qa x-max-length-bytes=50000,x-overflow=reject-publish", right: func(r result) bool {
			return r.Counts.Confirmed > 400 && r.Counts.Confirmed < 600
		}},
		{args: "-C 200 -s 100 --size-spread 300000", right: func(r result) bool { return r.Counts.Received == 200 }},
		{args: "-vs 1e15:1", told: "--variable-size"},
		{args: "-d left -y 0 -mp priority=high", told: "a number up to 255"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		command := exec.CommandContext(ctx, binary, append([]string{"perf", "-h", "amqp://" + p.addr, "--json", "-"}, strings.Fields(c.args)...)...)
		var told strings.Builder
		command.Stderr = &told
		began := time.Now()
		printed, err := command.Output()
		cancel()
		r := result{took: time.Since(began).Seconds()}
		if c.told != "" && (command.ProcessState.ExitCode() != 1 || !strings.Contains(told.String(), c.told)) ||
			c.told == "" && (err != nil || json.Unmarshal(printed, &r) != nil || !c.right(r)) {
			t.Errorf("%s: %v, %+v, %.100s", c.args, err, r, told.String())
		}
	}
	ch := p.channel()
	eventually(t, "no more was taken than -D says", func() bool {
		q, err := ch.QueueDeclarePassive("kept", false, false, false, false, nil)
		return err == nil && q.Messages == 985
	})
	if _, err := ch.QueueDeclarePassive("perf-left", false, false, false, false, nil); err == nil {
		t.Error("a load that could not begin has left its queue")
	}
	if report, err := os.ReadFile(html); err != nil || !strings.Contains(string(report), " 720.0,") {
		t.Errorf("the lines do not end with their chart: %v: %s", err, report)
	}
}
