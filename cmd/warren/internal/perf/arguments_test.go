package perf

import (
	"maps"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/protocol"
)

func TestFlagsThatStandForArguments(t *testing.T) {
	for typed, want := range map[string]amqp.Table{
		"-mlb 20gb -smssb 500MB":         {"x-max-length-bytes": int64(20e9), "x-stream-max-segment-size-bytes": int64(500e6)},
		"-mlb 123 -ll balanced":          {"x-max-length-bytes": int64(123), "x-queue-leader-locator": "balanced"},
		"-mlb 0 -sco 0":                  {"x-stream-offset": int64(0)},
		"-ma PT10M30S -sco Next":         {"x-max-age": "630s", "x-stream-offset": "next"},
		"-ma P5DT8H":                     {"x-max-age": "460800s"},
		"-sco 1970-01-01T01:01:00+01:00": {"x-stream-offset": protocol.Timestamp(60)},
	} {
		o, err := parse(strings.Fields(typed))
		if err != nil {
			t.Fatal(err)
		}
		if maps.Copy(o.ofQueues, o.ofConsumers); !maps.Equal(o.ofQueues, want) {
			t.Errorf("%s is %v", typed, o.ofQueues)
		}
	}
	for _, typed := range []string{"-mlb 1.5gb", "-mlb 9999999tb", "-ma 10m", "-ma PT0S", "-ll here", "-sco -1", "-sco yesterday"} {
		words := strings.Fields(typed)
		if _, err := parse(words); err == nil || !strings.Contains(err.Error(), longForms[words[0]]) {
			t.Errorf("%s: %v", typed, err)
		}
	}
}

// FuzzArguments: no text becomes a negative size, age or offset.
func FuzzArguments(f *testing.F) {
	for _, text := range []string{"9223372tb", "P5DT8H1M2S", "2026-12-31T23:00:00Z"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, parse := range []func(string) (any, error){parseCapacity, parseAge, parseOffset} {
			value, _ := parse(text)
			n, _ := value.(int64)
			if s, _ := value.(string); n < 0 || strings.HasPrefix(s, "-") {
				t.Errorf("%q is %v", text, value)
			}
		}
	})
}
