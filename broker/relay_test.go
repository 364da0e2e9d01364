package broker

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// TestWhatANodeRelaysIsNotBelieved: a request of another node's operator may be anything that can be written as JSON.
func TestWhatANodeRelaysIsNotBelieved(t *testing.T) {
	logger := zerolog.Nop()
	b := Broker{config: Config{Logger: &logger}}
	b.Operate(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", "as who asks from the node itself")
		w.WriteHeader(http.StatusNoContent)
	}))
	for _, asked := range []string{
		``, `null`, `[]`, `{}`, `{"header":null}`, `{"method":"GET","target":"/api/overview"}`, `{"method":"\n"}`, `{"target":"://"}`,
		`{"method":"GET","target":"*","header":{"a":null}}`,
	} {
		b.relayed(t.Context(), []byte(asked))
	}
	b.Operate(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	if said, ok := b.relayed(t.Context(), []byte(`{}`)); !ok || !strings.Contains(string(said), `"status":200`) {
		t.Errorf("what writes nothing succeeds, as anywhere: %s", said)
	}
}

// TestARelayedBodyComesWhole, whatever bytes it has. Who does not ask for it raw, as the first release, gets JSON alone.
func TestARelayedBodyComesWhole(t *testing.T) {
	logger := zerolog.Nop()
	b := Broker{config: Config{Logger: &logger}}
	for _, body := range []string{"", "\n", "one\n\xff\x00two\n"} {
		b.Operate(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X", "a\nb")
			_, _ = io.WriteString(w, body)
		}))
		for asked, plain := range map[string]bool{`{}`: true, `{"raw":true}`: false} {
			said, _ := b.relayed(t.Context(), []byte(asked))
			if a, err := parseRelayed(said); err != nil || string(a.Body) != body || a.Header.Get("X") != "a\nb" {
				t.Errorf("%s: %q gives %+v, %v", asked, said, a, err)
			}
			if plain && !json.Valid(said) || !plain && !strings.HasSuffix(string(said), body) {
				t.Errorf("%s is answered with %q", asked, said)
			}
		}
	}
}

// TestABugInWhatIsRelayed is a 500 for who asked, and this node lives.
func TestABugInWhatIsRelayed(t *testing.T) {
	var log bytes.Buffer
	logger := zerolog.New(&log)
	b := Broker{config: Config{Logger: &logger}}
	b.Operate(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { breaksHere() }))
	if said, ok := b.relayed(t.Context(), []byte(`{"method":"POST","target":"/control/reload"}`)); !ok || !strings.Contains(string(said), `"status":500`) {
		t.Errorf("%v %s", ok, said)
	}
	if !strings.Contains(log.String(), "breaksHere") {
		t.Errorf("the log says %s", log.String())
	}
	b.Operate(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusOK)
		breaksHere()
	}))
	if said, ok := b.relayed(t.Context(), []byte(`{"method":"POST","target":"/control/reload"}`)); ok {
		t.Errorf("a part of an answer is one: %s", said)
	}
}

// breaksHere is where the stack of a bug begins.
func breaksHere() { panic("it cannot be") }

// TestAnOrderThatMayHaveWaitedThroughAFreezeIsRefused: who gave it may have given another since. Questions are answered.
func TestAnOrderThatMayHaveWaitedThroughAFreezeIsRefused(t *testing.T) {
	logger, thawed := zerolog.Nop(), false
	b := Broker{config: Config{Logger: &logger, Cluster: &Cluster{}}}
	b.config.Cluster.Nodes.Thawed = func(time.Duration) bool { return thawed }
	b.Operate(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, thawed = range []bool{false, true} {
		_, done := b.relayed(t.Context(), []byte(`{"method":"DELETE","target":"/api/vhosts/v"}`))
		_, shown := b.relayed(t.Context(), []byte(`{"method":"GET","target":"/api/vhosts/v"}`))
		if done == thawed || !shown {
			t.Errorf("thawed %v: done %v, shown %v", thawed, done, shown)
		}
	}
}
