package jsonline

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/protocol"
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
	f.Add([]byte(exported(f, "n", []byte("body"))))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := Parse(text)
		if err != nil {
			return
		}
		var plain struct{ Body []byte }
		if json.Unmarshal(text, &plain) == nil && !bytes.Equal(plain.Body, m.Body) {
			t.Errorf("the body is %q, and %q to other readers of JSON", m.Body, plain.Body)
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

// exported returns the line of a message with a body, and a header of that name.
func exported(t testing.TB, header string, body []byte) string {
	t.Helper()
	list := protocol.PropertyList{Present: protocol.FlagHeaders, Headers: protocol.Table{{Key: "a", Value: int32(10)}, {Key: header, Value: "dGV4dA=="}}.Raw()}
	m := Message{VHost: "/", Queue: "q", Exchange: []byte("x"), RoutingKey: []byte("k\xff\xfe"), Props: list.Append(nil), Body: body}
	var text strings.Builder
	if err := NewWriter(&text).Write(&m); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// TestAnExportMayBeWrittenAnewButNotEdited, also if a header has the name of a line's field. Only the body is not in the record.
func TestAnExportMayBeWrittenAnewButNotEdited(t *testing.T) {
	for _, header := range []string{"n", "body", "record"} {
		for _, c := range []struct{ from, to, body string }{
			{"", "", "???"},
			{`"Pz8/"`, `"Pz8\/"`, "???"},
			{`":`, `": `, "???"},
			{`"a":10`, `"a":1e1`, "???"},
			{"}\n", `,"note":"bmV3"}`, "???"},
			{"}\n", `,"note":{"a":1,"record":"bmV3","body":"bmV3"}}`, "???"},
			{"Pz8/", "bmV3", "new"},
			{"Pz8/", "Pz8", ""},
			{"}\n", "", ""},
			{`"a":10`, `"a":11`, ""},
			{`"x"`, `"y"`, ""},
			{`"k`, `"l`, ""},
			{`"properties"`, `"others"`, ""},
		} {
			text := strings.ReplaceAll(exported(t, header, []byte("???")), c.from, c.to)
			if m, err := Parse([]byte(text)); (err == nil) != (c.body != "") || string(m.Body) != c.body {
				t.Errorf("%s: body %q, %v", text, m.Body, err)
			}
		}
	}
}

func BenchmarkParse(b *testing.B) {
	for _, size := range []int{100, 16 << 10} {
		text := []byte(exported(b, "n", make([]byte, size)))
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			for b.Loop() {
				if _, err := Parse(text); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
