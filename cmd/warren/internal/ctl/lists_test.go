package ctl

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// columns answers a request for some columns from the answer for the whole list.
func (f *fakeAPI) columns(at url.URL) (answer string, known bool) {
	query := at.Query()
	asked := strings.Split(query.Get("columns"), ",")
	query.Del("columns")
	at.RawQuery = query.Encode()
	answer, known = f.answers["GET "+at.RequestURI()]
	var rows []map[string]json.RawMessage
	if json.Unmarshal([]byte(answer), &rows) != nil {
		return answer, known
	}
	for _, row := range rows {
		maps.DeleteFunc(row, func(field string, _ json.RawMessage) bool { return !slices.Contains(asked, field) })
	}
	text, err := json.Marshal(rows)
	return string(text), err == nil
}

func TestListsAskOnlyForTheirColumns(t *testing.T) {
	for line, want := range map[string]string{
		"rabbitmqctl list_queues":                     "queues/%2F?columns=name,messages,state",
		"rabbitmqctl list_queues arguments owner_pid": "queues/%2F?columns=name,arguments,owner_pid_details,state",
		"rabbitmqctl list_unresponsive_queues":        "queues/%2F?columns=name,state",
		"rabbitmqctl list_exchanges policy":           "exchanges/%2F?columns=name,policy",
		"rabbitmqctl list_vhosts":                     "vhosts?columns=name",
		"rabbitmqadmin list queues":                   "queues?columns=name%2Cmessages%2Cvhost",
		"rabbitmqadmin -f raw_json list queues":       "queues",
		"rabbitmqadmin -d 1 list queues":              "queues",
	} {
		f, words := newFake(t, nil), strings.Fields(line)
		f.run(words[0], words[1:]...)
		if !slices.Contains(f.asked, "GET /api/"+want) {
			t.Errorf("%s asks %v", line, f.asked)
		}
	}
}
