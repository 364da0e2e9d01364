package main

import (
	"bytes"
	"flag"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// What operators do in every second round of TestWhatOperatorsCost, and among how many messages.
var (
	operators = flag.String("operators", "pages,search,move", "what operators do in TestWhatOperatorsCost")
	searched  = flag.Int("searched", 2000, "how many messages are searched, and moved, in TestWhatOperatorsCost")
)

const (
	openPages   = 20
	pageRefresh = 5 * time.Second
)

const queueColumns = "&lengths_age=600&lengths_incr=20&columns=name,vhost,type,state,arguments,messages,messages_details,message_stats.publish_details.rate"

// refreshed is what the page asks for every five seconds, by what is open.
var refreshed = [][]string{
	{"/overview?lengths_age=600&lengths_incr=10&msg_rates_age=600&msg_rates_incr=10", "/nodes", "/warren/doctor"},
	{"/queues?page=1&page_size=100" + queueColumns}, {"/queues?page=1&page_size=100&sort=messages&sort_reverse=true" + queueColumns},
	{"/queues/%2F/queue-000001?lengths_age=600&lengths_incr=10&msg_rates_age=600&msg_rates_incr=10", "/queues/%2F/queue-000001/bindings", "/jobs"},
	{"/exchanges?page=1&page_size=100"}, {"/connections?page=1&page_size=100"}, {"/channels?page=1&page_size=100"}, {"/vhosts"}, {"/jobs"}, {"/warren/doctor", "/warren/groups", "/cluster-name"},
}

// round is what one round has shown.
type round struct {
	confirms  []time.Duration
	began     time.Time
	processor time.Duration
}

// measure looks at the flow for a while.
func (p *process) measure(mu *sync.Mutex, now *round) (rate, p99, each float64) {
	mu.Lock()
	*now = round{began: time.Now(), processor: p.processorTime()}
	mu.Unlock()
	<-time.After(*pageRound)
	eventually(p.t, "messages flow", func() bool { // one sync may take longer than a round
		mu.Lock()
		defer mu.Unlock()
		return len(now.confirms) > 0
	})
	mu.Lock()
	defer mu.Unlock()
	took := slices.Sorted(slices.Values(now.confirms))
	processor := p.processorTime() - now.processor
	return float64(len(took)) / time.Since(now.began).Seconds(), took[len(took)*99/100].Seconds() * 1000, processor.Seconds() * 1e6 / float64(len(took))
}

// processorTime is how much of it the broker has used. Zero where nobody says.
func (p *process) processorTime() time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	fields := bytes.Fields(text[max(bytes.LastIndexByte(text, ')'), 0):])
	if err != nil || len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(string(fields[12]))
	system, _ := strconv.Atoi(string(fields[13]))
	return time.Duration(user+system) * 10 * time.Millisecond
}

// operate does what operators do until done is closed.
func (p *process) operate(done chan struct{}) (wait func()) {
	var working sync.WaitGroup
	end := func() {}
	again := func(first, every time.Duration, do func()) {
		working.Go(func() {
			for pause := first; ; pause = every {
				select {
				case <-done:
					return
				case <-time.After(pause):
					do()
				}
			}
		})
	}
	if strings.Contains(*operators, "pages") {
		for i := range openPages {
			again(pageRefresh*time.Duration(i)/openPages, pageRefresh, func() {
				for _, path := range refreshed[i%len(refreshed)] {
					if status, said := p.ask(path); status != 200 {
						p.t.Errorf("%s: %d %s", path, status, said)
					}
				}
			})
		}
	}
	if strings.Contains(*operators, "search") {
		from := ""
		again(0, 0, func() {
			var page struct{ Next string }
			p.request("GET", "/queues/%2F/letters/messages?match="+url.QueryEscape(`body ~ "nowhere" and headers.customer = 42`)+"&from="+from, "", &page)
			from = page.Next
		})
	}
	if strings.Contains(*operators, "move") {
		from, to := "here", "there"
		j := job{State: "done"}
		end = func() { p.request("DELETE", "/jobs/"+j.ID, "", nil) } // it would go on in the next round
		again(0, 100*time.Millisecond, func() {
			if j.State == "running" {
				p.request("GET", "/jobs/"+j.ID, "", &j)
				return
			}
			if status, said := p.request("POST", "/queues/%2F/"+from+"/moves", `{"to":{"queue":"`+to+`"}}`, &j); status != 201 {
				p.t.Errorf("%d %s", status, said)
			}
			from, to = to, from
		})
	}
	return func() {
		working.Wait()
		end()
	}
}

// TestWhatOperatorsCost prints what publishers notice of twenty open pages, a search and a move, in rounds with and without them.
func TestWhatOperatorsCost(t *testing.T) {
	p := run(t, t.TempDir())
	declareMany(t, p.channel(), *queueCount)
	for _, name := range []string{"letters", "here", "there"} {
		if _, err := p.channel().QueueDeclare(name, true, false, false, false, amqp.Table{}); err != nil {
			t.Fatal(err)
		}
	}
	fill(t, p.channel(), "letters", *searched)
	fill(t, p.channel(), "here", *searched)
	var mu sync.Mutex // guards
	now := round{}
	done := make(chan struct{})
	wait := p.flow(done, func(took time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		now.confirms = append(now.confirms, took)
	})
	names := []string{"confirmed a second", "99 of 100 confirms within, ms", "processor time for each, µs"}
	var seen [2][3][]float64 // without and with operators
	for i := range *pageRounds {
		with, over, wait := i%2, make(chan struct{}), func() {}
		if with == 1 {
			wait = p.operate(over)
		}
		rate, p99, each := p.measure(&mu, &now)
		for k, value := range []float64{rate, p99, each} {
			seen[with][k] = append(seen[with][k], value)
		}
		close(over)
		wait()
	}
	close(done)
	wait()
	for k, name := range names {
		without, with := median(seen[0][k]), median(seen[1][k])
		t.Logf("%s: %.4g without, %.4g with %s (%.3f); each round: %.4g and %.4g", name, without, with, *operators, with/without, seen[0][k], seen[1][k])
	}
	p.stop()
}
