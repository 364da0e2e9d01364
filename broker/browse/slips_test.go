package browse

import (
	"math"
	"strings"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

func withHeader(name string, value any) *Message {
	l := protocol.PropertyList{Present: protocol.FlagHeaders, Headers: protocol.Table{{Key: name, Value: value}}.Raw()}
	return &Message{Props: l.Append(nil)}
}

// TestASlipThatMatchesEveryMessageIsRefused, such as an unset variable in a script: conditions are used to delete.
func TestASlipThatMatchesEveryMessageIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		`age > ""`:           "is no age",
		`age > -30d`:         "is no age",
		`age > -30`:          "is no age",
		`age > 1h-2h`:        "is no age",
		`body ~ ""`:          "every text contains",
		`headers.h !~ ''`:    "every text contains",
		`reason != rejectd`:  "it is one of rejected, expired, maxlen, delivery_limit",
		`reason != Rejected`: "it is one of",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	for _, text := range []string{`age > 0s`, `body = ""`, `exchange != ""`, `reason = "written by a client"`, `reason !~ limit`} {
		if _, err := Parse(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestANumberMatchesInEveryEncoding: the client library chooses it, and != would select the very messages that are to be kept.
func TestANumberMatchesInEveryEncoding(t *testing.T) {
	for _, c := range []struct {
		header any
		number string
	}{
		{protocol.Decimal{Scale: 2, Value: 1999}, "19.99"},
		{protocol.Decimal{Scale: 2, Value: 4200}, "42"},
		{protocol.Decimal{Scale: 1, Value: math.MaxUint32 - 14}, "-1.5"},
		{float32(19.99), "19.99"},
		{float32(1 << 31), "2147483648"},
		{19.99, "19.99"},
	} {
		for by, want := range map[string]bool{"=": true, "<=": true, ">=": true, "!=": false, "<": false, ">": false} {
			if match, err := Parse("headers.h " + by + " " + c.number); err != nil || match.takes(withHeader("h", c.header), nowMs) != want {
				t.Errorf("%#v %s %s is not %v, or %v", c.header, by, c.number, want, err)
			}
		}
	}
}

// TestTheTimeOfADeathMayBeAnInteger, as it is after an import from edited lines.
func TestTheTimeOfADeathMayBeAnInteger(t *testing.T) {
	m := withHeader("x-death", protocol.Array{protocol.Table{{Key: "time", Value: int32(nowMs / 1000)}}})
	if d, _ := DeathOf(m); d.TimeMs != nowMs {
		t.Errorf("%+v", d)
	}
}
