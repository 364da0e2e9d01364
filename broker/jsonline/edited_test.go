package jsonline

import (
	"strings"
	"testing"
)

// TestASlipInAnEditedLineIsNotIgnored: the message would arrive without its body or its properties, and the original is deleted next.
func TestASlipInAnEditedLineIsNotIgnored(t *testing.T) {
	recorded, written := exported(t, "n", []byte("???")), string(lineWith(`"expiration":"10"`))
	for _, c := range []struct{ line, from, to, says string }{
		{recorded, `"body"`, `"data"`, `no "body"`},
		{recorded, `,"body":"Pz8/"`, "", `no "body"`},
		{written, `"body"`, `"data"`, `"data"`},
		{written, `"properties"`, `"props"`, `"props"`},
		{written, `"routing_key"`, `"routingKey"`, `"routingKey"`},
		{written, `"10"`, `"10s"`, "expiration"},
		{written, `"10"`, `"-1"`, "expiration"},
		{recorded, `"Pz8/"`, `"hello world"`, `"body" has to be a string of Base64`},
		{recorded, `"Pz8/"`, `{"a":1}`, `"body" has to be a string of Base64`},
		{written, `"queue":`, `"queue":5,"x":`, `"queue" has to be a string`},
		{written, `{`, `{"redelivered":"yes",`, `"redelivered" has to be true or false`},
		{"[1]", "", "", "it is no JSON object"},
		{written, `"expiration"`, `"contentType"`, "contentType: there is no such property"},
		{written, `"expiration"`, `"priority"`, "priority: write a number from 0 to 255, without quotes"},
		{written, `"expiration":"10"`, `"priority":256`, "priority: write a number from 0 to 255"},
		{written, `"expiration":"10"`, `"timestamp":1.5`, "timestamp: write a number from 0 to 18446744073709551615"},
		{written, `"routing_key":"`, "\"routing_key\":\"s\xfc\xdf", "is not UTF-8"},
		{written, `"routing_key":"`, `"routing_key":"\udcfc`, "is not UTF-8"},
		{written, `"expiration":"10"`, "\"headers\":{\"K\xf6ln\":1}", "is not UTF-8"},
		{recorded, `"routing_key":"`, "\"routing_key\":\"s\xfc\xdf", "is not UTF-8"},
	} {
		text := strings.Replace(c.line, c.from, c.to, 1)
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestAnEmptyBodyIsImported(t *testing.T) {
	for _, body := range [][]byte{nil, {}} {
		if m, err := Parse([]byte(exported(t, "n", body))); err != nil || len(m.Body) > 0 {
			t.Errorf("%#v comes back as %q, %v", body, m.Body, err)
		}
	}
	for _, expiration := range []string{"0", "+10", "-0", "007"} { // as a client may publish them
		if _, err := Parse(lineWith(`"expiration":"` + expiration + `"`)); err != nil {
			t.Error(err)
		}
	}
}
