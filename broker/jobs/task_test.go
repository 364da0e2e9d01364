package jobs

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestTo reads what users write, and writes it again as it was.
func TestTo(t *testing.T) {
	for text, good := range map[string]bool{
		`"origin"`: true, `"exchange"`: true, `"nowhere"`: true, `{"queue":"q"}`: true, `{"vhost":"v","queue":"q"}`: true, `{"exchange":""}`: true,
		`{"exchange":"x","routing_key":""}`: true, `"home"`: false, `{}`: false, `{"queue":"q","exchange":"x"}`: false, `{"queue":"q","routing_key":"k"}`: false, `7`: false,
	} {
		var to To
		err := json.Unmarshal([]byte(text), &to)
		if (err == nil) != good {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if again, err := json.Marshal(to); good && (err != nil || string(again) != text) {
			t.Errorf("%s becomes %s, %v", text, again, err)
		}
	}
}

func TestWhatIsNoTask(t *testing.T) {
	for name, task := range map[string]Task{
		"nowhere to go": {}, "both": {To: To{Word: Nowhere}, Match: "size > 1", Messages: []string{"1-2"}},
		"no message": {To: To{Word: Nowhere}, Messages: []string{"x"}}, "no match": {To: To{Word: Nowhere}, Match: "size"},
		"a key that no message can have": {To: To{ByExchange: true, RoutingKey: new(strings.Repeat("k", 256))}},
	} {
		if task.Check() == nil {
			t.Errorf("%s is a task", name)
		}
	}
	if err := (&Task{To: To{ByExchange: true, RoutingKey: new(strings.Repeat("k", 255))}, Messages: []string{"1-2"}}).Check(); err != nil {
		t.Error(err)
	}
}
