package browse

import (
	"math"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/protocol"
)

const nowMs = 1_700_000_000_000

// example is a message that died two hours ago, and has been in its queue for one.
func example() *Message {
	died := protocol.Table{
		{Key: "reason", Value: "rejected"}, {Key: "queue", Value: "orders"}, {Key: "time", Value: protocol.Timestamp(nowMs/1000 - 7200)},
	}
	l := protocol.PropertyList{
		Present:     protocol.FlagHeaders | protocol.FlagContentType | protocol.FlagPriority,
		ContentType: "text/plain", Priority: 3,
		Headers: protocol.Table{
			{Key: "x-death", Value: protocol.Array{died}}, {Key: "customer id", Value: "7"}, {Key: "price", Value: 12.5}, {Key: "vip", Value: true}, {Key: "n", Value: int64(42)},
			{Key: "id", Value: int64(1234567890123456789)}, {Key: "id text", Value: "1234567890123456789"}, {Key: "at", Value: protocol.Timestamp(1700000000)},
		}.Raw(),
	}
	m := &Message{CameMs: nowMs - 3_600_000}
	m.Message = message.Message{Exchange: []byte("shop"), RoutingKey: []byte("orders.new"), Props: l.Append(nil), Body: []byte(`{"error":"not found"}`)}
	return m
}

func TestWhatMatches(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "  ": true,
		`routing_key = orders.new`: true, `routing_key=orders`: false, `routing_key ~ orders`: true, `routing_key !~ new`: false,
		`exchange = shop and body ~ "not found"`: true, `exchange = shop and body ~ "found not"`: false,
		`body ~ "\"error\""`: true, `size > 20 and size <= 21`: true, `size < 21`: false,
		`headers."customer id" = 7`: true, `headers."customer id" > 6.5`: true, `headers.price = 12.50`: true, `headers.vip = true`: true,
		`headers.n = 42`: true, `headers.n = forty`: false, `headers.none = ""`: false, `headers.none != x`: true, `headers.none < 1`: false, `headers.vip > 0`: false,
		`headers.id = 1234567890123456789`: true, `headers.id = 1234567890123456790`: false, `headers.id != 1234567890123456790`: true,
		`headers.id < 1234567890123456790`: true, `headers."id text" >= 1234567890123456790`: false, `headers.id > 1e18`: true,
		`headers.at = 1700000000`: true, `headers.at != 1700000000`: false, `headers.at < 1700000001`: true,
		`reason = rejected and died_in = orders`: true, `reason != expired`: true,
		`age > 59m and age < 1h1m`: true, `age >= 3600`: true, `age > 1d`: false,
		`reason != 'rejected'`: false, `body ~ '"not found"'`: true, `headers.'customer id' = '7'`: true, `body !~ it's`: true, `body !~ "'"`: true,
		`routing_key != =a`: true, `offset < 1`: false, `offset = 0`: false, `offset != 0`: true,
		`content_type = text/plain`: true, `message_id = ""`: false, `priority = 3`: true, `state = ready`: true, `redelivered = false`: true,
	} {
		match, err := Parse(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := match.takes(example(), nowMs); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

// TestOnlyNumbersAreOrdered matters for moves, which can delete what matches.
func TestOnlyNumbersAreOrdered(t *testing.T) {
	for _, header := range []any{"Nan", "NaN", "inf", "-Infinity", "0x1p2", "word", math.NaN(), float32(math.NaN())} {
		l := protocol.PropertyList{Present: protocol.FlagHeaders, Headers: protocol.Table{{Key: "h", Value: header}}.Raw()}
		m := &Message{Props: l.Append(nil)}
		for _, by := range []string{"<", "<=", ">", ">="} {
			if match, err := Parse("headers.h " + by + " 5"); err != nil || match.takes(m, nowMs) {
				t.Errorf("%#v %s 5 matches: %v", header, by, err)
			}
		}
	}
	for _, text := range []string{"size > nan", "size < inf", "age > NaN", "age < Infh", "headers.h >= -inf"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestTheFirstMessageOfAStreamHasAnOffset(t *testing.T) {
	m := example()
	m.Came = m.CameMs
	if match, err := Parse("offset = 0 and offset < 1"); err != nil || !match.takes(m, nowMs) {
		t.Error(err)
	}
}

// TestTheAgeOfWhatNobodyTimed counts from its last death.
func TestTheAgeOfWhatNobodyTimed(t *testing.T) {
	m := example()
	m.CameMs = 0
	if match, err := Parse("age > 119m and age < 121m"); err != nil || !match.takes(m, nowMs) {
		t.Error(err)
	}
}

func TestWhatIsWrongIsSaidWhereItIs(t *testing.T) {
	for text, want := range map[string]string{
		`ruoting_key = a`:          `character 1: there is no field "ruoting_key"; there are routing_key, exchange, body`,
		`body = a b = c`:           `character 10: "and" is missing`,
		`body`:                     `character 5: an operator is missing`,
		`body = "a`:                `character 8: these quotes do not end`,
		`body = `:                  `character 8: a value is missing`,
		`body = é and size > many`: `character 21: "many" is no number`,
		`age > soon`:               `"soon" is no age: write 90s, 15m, 2h or 7d`,
		`size ~ 1`:                 `size is a number: it contains nothing`,
		`headers. = 1`:             `the name of a header is missing`,
		`type == a`:                `character 6: there is no operator ==; there are =, !=`,
		`type !==a`:                `there is no operator !==`,
		`type=~a`:                  `there is no operator =~`,
		`type != 'a`:               `character 9: these quotes do not end`,
		`type != “a”`:              `character 9: these are no quotes here`,
		`state != redy`:            `state is never "redy"; it is one of ready, unacked, delayed`,
		`redelivered != True`:      `it is one of true, false`,
		`body = a and`:             `there is no field ""`,
		"body = \xff":              `not UTF-8`,
		`body = ` + strings.Repeat("a", matchMax):                          `are the most`,
		strings.Repeat("size=1 and ", conditionsMax) + "size=1 and size=1": `more than 32 conditions`,
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %s", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{`routing_key = orders.new and headers."customer id" >= 42`, `body !~ "\"a" and age<1h30m`, `headers.x~y`, `"`} {
		f.Add(text)
	}
	m := example()
	f.Fuzz(func(t *testing.T, text string) {
		match, err := Parse(text)
		if err != nil {
			if err.Error() == "" || match != nil {
				t.Fatalf("%v %v", match, err)
			}
			return
		}
		match.takes(m, nowMs)
	})
}

// TestAgeWithoutAnArrivalTime matters for moves, which can delete what is old: a message of unknown age is neither old nor young.
func TestAgeWithoutAnArrivalTime(t *testing.T) {
	dead, stamped, bare := example(), &Message{}, &Message{}
	dead.CameMs = 0
	stamped.Props = (&protocol.PropertyList{Present: protocol.FlagTimestamp, Timestamp: nowMs/1000 - 60}).Append(nil)
	bare.Props = (&protocol.PropertyList{}).Append(nil)
	for _, c := range []struct {
		m    *Message
		text string
		want bool
	}{
		{dead, "age = 2h", true}, {stamped, "age = 1m", true}, {stamped, "timestamp = 1699999940", true},
		{bare, "age > 1s", false}, {bare, "age <= 1s", false}, {bare, "timestamp < 1", false}, {bare, "delivery_mode < 2", false},
	} {
		match, err := Parse(c.text)
		if err != nil || match.takes(c.m, nowMs) != c.want {
			t.Errorf("%s: not %v, or %v", c.text, c.want, err)
		}
	}
}
