package jsonline

import (
	"bytes"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/message"
)

func lineWith(properties string) []byte {
	return []byte(`{"vhost":"/","queue":"q","routing_key":"k","body":"Ym9keQ==","properties":{` + properties + `}}`)
}

// edits are properties as somebody may write them into an export, and whether a message can have them.
var edits = map[string]bool{
	`"priority":3,"expiration":"10","headers":{"a":[1,2.5,{"b":null}],"c":{"base64":"/w=="}}`: true,
	`"headers":{"` + strings.Repeat("n", 255) + `":1}`:                                        true,
	`"headers":{"` + strings.Repeat("n", 256) + `":1}`:                                        false,
	`"headers":{"a":[{"` + strings.Repeat("n", 256) + `":1}]}`:                                false,
	`"headers":{"a":1e999}`:                     false,
	`"type":"` + strings.Repeat("t", 256) + `"`: false,
	`"priority":256`:                            false,
}

func TestAnEditedLineIsAMessageOrAnError(t *testing.T) {
	for properties, good := range edits {
		if _, err := Parse(lineWith(properties)); (err == nil) != good {
			t.Errorf("%.80s: %v", properties, err)
		}
	}
}

// FuzzParse: what is imported can be exported, and comes back the same.
func FuzzParse(f *testing.F) {
	for properties := range edits {
		f.Add(lineWith(properties))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := Parse(text)
		if err != nil {
			return
		}
		var written bytes.Buffer
		if err := NewWriter(&written).Write(&m); err != nil {
			t.Fatal(err)
		}
		again, err := Parse(written.Bytes())
		if err != nil || !bytes.Equal(again.Props, m.Props) || !bytes.Equal(again.Body, m.Body) || !bytes.Equal(again.RoutingKey, m.RoutingKey) {
			t.Errorf("%s comes back as %+v, %v", written.Bytes(), again, err)
		}
	})
}

func TestALineIsOneMessage(t *testing.T) {
	one := string(lineWith(""))
	for text, good := range map[string]bool{one + " \r\n": true, "\ufeff" + one: true, one + one: false, one + "\r" + one: false} {
		if _, err := Parse([]byte(text)); (err == nil) != good {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestTheHeadersOfAnEditedLineCount as they do when it is published: for filters of streams, for duplicates, and for the rest of a delay.
func TestTheHeadersOfAnEditedLineCount(t *testing.T) {
	text := lineWith(`"headers":{"x-stream-filter-value":"eu","x-deduplication-header":"order 7","x-delay":5000}`)
	for held, delay := range map[string]uint64{"false": 0, "true": 5000} {
		m, err := Parse(bytes.Replace(text, []byte("{"), []byte(`{"held_by_exchange":`+held+`,`), 1))
		var stored message.Message
		if err == nil {
			err = message.Parse(message.Append(nil, &m.Message), &stored)
		}
		if err != nil || string(stored.Filter) != "eu" || !bytes.HasSuffix(stored.Dedup, []byte("order 7")) || stored.Delay != delay {
			t.Errorf("held %s: %+v, %v", held, stored.Head, err)
		}
	}
}

// TestAPayloadIsNotTakenForAnEmptyBody: the HTTP API calls it so, and whoever has imported such lines deletes their messages next.
func TestAPayloadIsNotTakenForAnEmptyBody(t *testing.T) {
	for rest, good := range map[string]bool{``: true, `,"payload":""`: true, `,"payload":"hi","body":"aGk="`: true, `,"payload":"hi"`: false, `,"payload":{}`: false} {
		if _, err := Parse([]byte(`{"vhost":"/","queue":"q"` + rest + `}`)); (err == nil) != good {
			t.Errorf("%q: %v", rest, err)
		}
	}
}

func TestAnEditedLineKeepsTheHighestPriority(t *testing.T) {
	m, err := Parse(lineWith(`"priority":255`))
	if err != nil || m.Priority != 255 || m.Flags&message.FlagHighest == 0 {
		t.Errorf("%+v, %v", m.Head, err)
	}
}
