package main

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// How TestWhatFloodsCostOthers measures; `make bench-neighbours` asks for more.
var (
	floodRounds = flag.Int("flood-rounds", 1, "how many pairs of rounds TestWhatFloodsCostOthers has for each flood")
	floodRound  = flag.Duration("flood-round", time.Second, "how long each of them takes")
)

// floodKey is the variable of the environment that says to TestFlood what to do, and to whom.
const floodKey = "WARREN_TEST_FLOOD"

// floods is what a client does again and again, as often as it can.
var floods = map[string]func(amqpAddress, tlsAddress, api string) error{
	"logins": func(address, _, _ string) error {
		conn, err := amqp.Dial("amqp://noisy:guest@" + address)
		if err == nil {
			err = conn.Close()
		}
		return err
	},
	"wrong passwords": func(address, _, _ string) error {
		_, err := amqp.Dial(fmt.Sprintf("amqp://noisy:%d@%s", time.Now().UnixNano(), address))
		return err
	},
	"TLS handshakes": func(_, address, _ string) error {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			err = conn.Close()
		}
		return err
	},
	"declarations": func(address, _, _ string) error {
		conn, err := amqp.Dial("amqp://noisy:guest@" + address)
		if err != nil {
			return err
		}
		defer conn.Close()
		ch, err := conn.Channel()
		for i := 0; err == nil; i++ {
			name := fmt.Sprint("flood-", i%100)
			if _, err = ch.QueueDeclare(name, true, false, false, false, nil); err == nil {
				_, err = ch.QueueDelete(name, false, false, false)
			}
		}
		return err
	},
	"API requests": func(_, _, api string) error {
		answer, err := http.Get("http://noisy:guest@" + api + "/api/queues")
		if err == nil {
			_, err = io.Copy(io.Discard, answer.Body)
			_ = answer.Body.Close()
		}
		return err
	},
}

// floodWidth is how many clients make a flood.
const floodWidth = 20

// TestFlood is a process that TestWhatFloodsCostOthers starts, and ends.
func TestFlood(t *testing.T) {
	said := strings.Split(os.Getenv(floodKey), "|")
	if len(said) != 4 {
		t.Skip("it is for TestWhatFloodsCostOthers")
	}
	for range floodWidth {
		go func() {
			for {
				_ = floods[said[0]](said[1], said[2], said[3]) // most are refused
			}
		}()
	}
	select {}
}

// neighbours are a quiet tenant and a noisy one, who has limits.
type neighbours struct {
	*process
	secure string
	turn   int // of the quiet one: each has a queue of its own, or what one leaves behind is late in the next
}

// flood begins one, at the lowest priority: its clients are not what is measured.
func (n *neighbours) flood(t *testing.T, kind string) (end func()) {
	t.Helper()
	var c *exec.Cmd
	if load, is := strings.CutPrefix(kind, "perf "); is {
		c = exec.Command("nice", append([]string{"-n", "19", binary, "perf", "-h", "amqp://noisy:guest@" + n.addr}, strings.Fields(load)...)...)
	} else {
		c = exec.Command("nice", "-n", "19", os.Args[0], "-test.run=^TestFlood$", "-test.timeout=0")
		c.Env = append(os.Environ(), floodKey+"="+strings.Join([]string{kind, n.addr, n.secure, n.api()}, "|"))
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	end = sync.OnceFunc(func() {
		_ = c.Process.Kill()
		_ = c.Wait() // it was killed
	})
	t.Cleanup(end)
	return end
}

// quiet is how long 99 of 100 messages of the quiet tenant take to their consumer, in milliseconds.
func (n *neighbours) quiet(t *testing.T) float64 {
	t.Helper()
	n.turn++
	out, err := exec.Command(binary, "perf", "-h", "amqp://guest:guest@"+n.addr, "-u", fmt.Sprint("quiet-", n.turn), "-ad=false", "-r", "200", "-c", "100", "-f", "persistent",
		"-z", fmt.Sprint(int(floodRound.Seconds())), "--json", "-").Output()
	var said struct {
		Delivery struct{ P99 float64 } `json:"delivery_latency_us"`
	}
	if err == nil {
		err = json.Unmarshal(out, &said)
	}
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if said.Delivery.P99 == 0 { // nothing came: one sync may take longer than a round
		return float64(floodRound.Milliseconds())
	}
	return said.Delivery.P99 / 1000
}

// TestWhatFloodsCostOthers prints how much longer the messages of one tenant take while another does ten times what it may.
func TestWhatFloodsCostOthers(t *testing.T) {
	if testing.Short() {
		t.Skip("a measurement that takes the whole machine")
	}
	s := newSigner(t)
	s.server()
	dir := t.TempDir()
	s.must(os.WriteFile(dir+"/warren.conf", []byte(s.secure()), 0o600))
	p := run(t, dir, "--data-dir", dir+"/data", "--config", dir+"/warren.conf")
	n := &neighbours{process: p, secure: regexp.MustCompile(`started TLS \(SSL\) listener on (\S+)`).FindStringSubmatch(p.stdout.String())[1]}
	p.request("PUT", "/users/noisy", `{"password":"guest","tags":"management"}`, nil)
	p.request("PUT", "/permissions/%2F/noisy", `{"configure":".*","write":".*","read":".*"}`, nil)
	for limit, value := range map[string]int{"max-publish-rate": 1000, "max-declare-rate": 20, "max-connection-rate": 10, "max-request-rate": 10} {
		if status, said := p.request("PUT", "/user-limits/noisy/"+limit, fmt.Sprintf(`{"value":%d}`, value), nil); status >= 300 {
			t.Fatal(status, said)
		}
	}
	kinds := []string{"perf -r 10000 -f persistent -c 1000 -u noisy", "perf -x 200 -y 5 -r 50 -f persistent -c 100 -u noisy"}
	for kind := range floods {
		kinds = append(kinds, kind)
	}
	slices.Sort(kinds)
	median := func(list []float64) float64 { return slices.Sorted(slices.Values(list))[len(list)/2] }
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			var alone, beside []float64
			for range *floodRounds {
				alone = append(alone, n.quiet(t))
				end := n.flood(t, kind)
				beside = append(beside, n.quiet(t))
				end()
			}
			t.Logf("%s: 99 of 100 messages take %.1f ms, alone %.1f ms: %.2f times (rounds: %.1f, alone %.1f)", kind, median(beside), median(alone), median(beside)/median(alone), beside, alone)
		})
	}
}
