package datatools

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestExportedMessagesMayBeWrittenAnew, as jq does, or an editor: over several lines, in a list, with a mark in front. What else there is, is named.
func TestExportedMessagesMayBeWrittenAnew(t *testing.T) {
	one := `{"vhost":"/","queue":"q","exchange":"","routing_key":"q","properties":{},"body":"YQ=="}`
	pretty := strings.ReplaceAll(one, ",", ",\n  ")
	for _, c := range []struct {
		text  string
		count int
		says  string
	}{
		{one + "\n" + one + "\n", 2, ""}, {one + "\r\n\r\n" + one, 2, ""}, {pretty + "\n" + pretty, 2, ""}, {"\xef\xbb\xbf" + one, 1, ""},
		{" [" + one + ",\n" + pretty + "]\n", 2, ""}, {"", 0, ""}, {"[]", 0, ""},
		{one + "\n" + one[:30], 0, "message 2 is damaged, or cut off"}, {"[" + one, 1, "the list has no end behind message 1"}, {one + "]", 1, "something behind message 1"},
		{"[" + one + "\r\n", 1, "the list has no end behind message 1"}, {"[" + one + ",", 0, "message 2 is damaged"}, {"[" + one + one + "]", 0, "message 2 is damaged"},
		{"[" + one + "]" + one, 1, "something behind message 1"}, {"[" + one + "][" + one + "]", 1, "something behind message 1"},
		{"\xff\xfe" + strings.Join(strings.Split("["+one+",\r\n"+pretty+"]", ""), "\x00") + "\x00", 2, ""},
		{strings.Replace(one, `"routing_key":"q"`, "\"routing_key\":\"s\xfc\"", 1), 0, "not UTF-8"}, {"a", 0, "cut off: invalid character"},
		{one + "\n{}", 0, "message 2"}, {"a;b\n", 0, "message 1"}, {strings.Replace(one, `"YQ=="`, `5`, 1), 0, "message 1"},
	} {
		in := newExportReader(strings.NewReader(c.text))
		lines, count, err := in.next()
		if err == nil {
			_, _, err = in.next()
		}
		if count != c.count || strings.Count(string(lines), "\n") != count || (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%q gives %d messages, %q, and %v", c.text, count, lines, err)
		}
		if count > 0 && !json.Valid([]byte(strings.SplitAfter(string(lines), "\n")[0])) {
			t.Errorf("%q", lines)
		}
	}
}
