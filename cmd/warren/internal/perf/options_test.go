package perf

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestShortForms: flags of PerfTest with several letters are taken, and what looks like one is not.
func TestShortForms(t *testing.T) {
	for typed, want := range map[string]string{
		"-qq -qa a=b -ad false -x 3": "--quorum-queue --queue-args a=b --auto-delete=false -x 3",
		"-vr=100:10 -q 5":            "--variable-rate=100:10 -q 5",
		"-u true -a":                 "-u true -a",
	} {
		if got := expandFlags(strings.Fields(typed)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s is %q", typed, got)
		}
	}
}

// TestValuesTakeTurns, each for as long as was said, again and again.
func TestValuesTakeTurns(t *testing.T) {
	c, err := newCycle("--variable-rate", []string{"100:10", "0:0.5", "5:1"})
	if err != nil {
		t.Fatal(err)
	}
	for moment, want := range map[time.Duration]float64{0: 100, 9999 * time.Millisecond: 100, 10 * time.Second: 0, 11 * time.Second: 5, 12 * time.Second: 100} {
		if got := c.at(moment, -1); got != want {
			t.Errorf("after %v it is %v, not %v", moment, got, want)
		}
	}
	if none := (cycle{}); none.at(time.Second, -1) != -1 {
		t.Error("without steps something else holds")
	}
}

// TestConsumersThatWouldStallAreRefused: those of streams acknowledge even with -a, and always have a prefetch count.
func TestConsumersThatWouldStallAreRefused(t *testing.T) {
	for args, stalls := range map[string]bool{
		"-q 10 -A 11": true, "-sq -A 201": true, "-sq -a -q 10 -A 11": true,
		"-q 10 -A 10": false, "-A 201": false, "-sq -A 200": false, "-a -q 10 -A 11": false, "-sq -q 500 -A 500": false,
	} {
		if _, err := parse(strings.Fields(args)); (err != nil) != stalls {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestAMalformedURIDoesNotShowItsPassword(t *testing.T) {
	if _, err := parse([]string{"-h", "amqp://guest:canary%zz@127.0.0.1"}); err == nil || strings.Contains(err.Error(), "canary") {
		t.Errorf("%v", err)
	}
}

func TestPropertiesGoByTheNamesOfPerfTest(t *testing.T) {
	o, err := parse([]string{"-mp", "correlationId=c,replyTo=r,messageId=m,userId=u,priority=3,timestamp=1970-01-01T01:01:00+01:00"})
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := o.properties()
	if err != nil {
		t.Fatal(err)
	}
	l := protocol.Properties(encoded).Decode()
	if l.CorrelationID+l.ReplyTo+l.MessageID+l.UserID != "crmu" || l.Priority != 3 || l.Timestamp != 60 || len(l.Headers) > 0 {
		t.Errorf("%+v", l)
	}
}

func TestPropertiesHavePerfTestsNames(t *testing.T) {
	var got protocol.PropertyList
	for name, value := range map[string]string{
		"contentType": "a", "contentEncoding": "b", "correlationId": "c", "replyTo": "d", "expiration": "e", "messageId": "f", "type": "g",
		"userId": "h", "appId": "i", "clusterId": "j", "deliveryMode": "2", "priority": "3", "timestamp": "1970-01-01T00:00:04Z",
	} {
		if known, err := setProperty(&got, name, value); !known || err != nil {
			t.Errorf("%s: known %v, %v", name, known, err)
		}
	}
	want := protocol.PropertyList{
		Present: got.Present, ContentType: "a", ContentEncoding: "b", CorrelationID: "c", ReplyTo: "d", Expiration: "e", MessageID: "f", Type: "g",
		UserID: "h", AppID: "i", ClusterID: "j", DeliveryMode: 2, Priority: 3, Timestamp: 4,
	}
	if sent := protocol.Properties(got.Append(nil)).Decode(); !reflect.DeepEqual(sent, want) {
		t.Errorf("%+v", sent)
	}
	for _, header := range []string{"headers", "content_type"} {
		if known, _ := setProperty(&got, header, "x"); known {
			t.Errorf("%s is a property", header)
		}
	}
}

func TestACycleTakesOnlyNumbers(t *testing.T) {
	for _, text := range []string{"nan:1", "inf:1", "1e30:1", "-1:1"} {
		if _, err := newCycle("--variable-size", []string{text}); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestFlagsTakeOnlyFiniteNumbers(t *testing.T) {
	for _, flag := range []string{"--rate", "--consumer-rate", "--time", "--warmup", "--producer-random-start-delay"} {
		for _, text := range []string{"NaN", "+Inf"} {
			if _, err := parse([]string{flag, text}); err == nil || !strings.HasPrefix(err.Error(), flag+" "+text) {
				t.Errorf("%s %s: %v", flag, text, err)
			}
		}
	}
}
