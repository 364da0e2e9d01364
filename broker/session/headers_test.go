package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/protocol"
)

func TestARepeatedHeaderIsFoundAmongAnyNumber(t *testing.T) {
	var headers protocol.RawTable
	for n := range 100 {
		headers = protocol.AppendField(headers, fmt.Sprint("h", n), "first")
		repeated := protocol.AppendField(slices.Clone(headers), fmt.Sprint("h", n/2), "second")
		if mayHaveDuplicates(headers) || !mayHaveDuplicates(repeated) || !slices.Equal(dropDuplicates(repeated), headers) {
			t.Fatalf("with %d headers", n+1)
		}
	}
}

func TestAnExpirationIsPassedOnAsAPlainNumber(t *testing.T) {
	for text, want := range map[string]string{"0": "0", "-00": "0", "+010": "10", "315360000000": "315360000000", "0000000000000000000000007": "7"} {
		m := message.Message{Props: (&protocol.PropertyList{Present: protocol.FlagExpiration, Expiration: text}).Append(nil)}
		refusal := readExpiration(&m, []byte(text))
		if got, _ := protocol.Properties(m.Props).Expiration(); refusal != nil || string(got) != want || fmt.Sprint(m.Expiration) != want {
			t.Errorf("%s is passed on as %s, and expires after %d ms: %v", text, got, m.Expiration, refusal)
		}
	}
}

func TestOtherHeadersStayWhenOneIsRemoved(t *testing.T) {
	headers := protocol.Table{
		{Key: "", Value: ""}, {Key: strings.Repeat("k", 255), Value: strings.Repeat("\xff", 70000)}, {Key: "bytes", Value: []byte("b")},
		{Key: "number", Value: int16(1)}, {Key: "list", Value: protocol.Array{"a"}},
	}
	for i, field := range headers {
		if !slices.Equal(without(headers.Raw(), field.Key), slices.Concat(headers[:i], headers[i+1:]).Raw()) {
			t.Errorf("removing header %d changes others", i)
		}
	}
}
