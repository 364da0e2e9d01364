package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/warrenmq/warren/broker/management/api"
)

// Sum adds up the statistics that several nodes report for the same object.
func Sum(first api.Object, more ...api.Object) api.Object {
	if len(more) == 0 {
		return first
	}
	first = plain(first)
	for _, o := range more {
		add(first, plain(o))
	}
	return first
}

// add merges more into into: numbers are added, lists are joined, and for other types the first value is kept.
func add(into, more api.Object) {
	for key, value := range more {
		into[key] = sum(into[key], value)
	}
}

func sum(a, b any) any {
	switch first := a.(type) {
	case nil:
		return b
	case api.Object:
		if second, ok := b.(api.Object); ok {
			add(first, second)
		}
		return first
	case []any:
		if second, ok := b.([]any); ok {
			return joined(first, second)
		}
		return first
	case string, bool:
		return first
	}
	x, ok := api.Number(a)
	y, ok2 := api.Number(b)
	if !ok || !ok2 {
		return a
	}
	if _, isRate := a.(api.Float); isRate {
		return api.Float(x + y)
	}
	if n, isJSON := a.(json.Number); isJSON && bytes.ContainsRune([]byte(n), '.') {
		return api.Float(x + y)
	}
	return int64(x + y)
}

// joined concatenates two lists. Samples with the same timestamp are added up instead.
func joined(a, b []any) []any {
	at := map[string]api.Object{}
	for _, value := range a {
		if o, ok := value.(api.Object); ok && o["timestamp"] != nil {
			at[fmt.Sprint(o["timestamp"])] = o
		}
	}
	for _, value := range b {
		o, _ := value.(api.Object)
		if same := at[fmt.Sprint(o["timestamp"])]; same != nil && o != nil {
			same["sample"] = sum(same["sample"], o["sample"])
			continue
		}
		a = append(a, value)
	}
	return a
}

// plain round-trips a value through JSON, so that it has the same types as an object from another node and can be added to one.
func plain(value any) api.Object {
	data, err := json.Marshal(value)
	if err != nil {
		bug("an object cannot be written: %v", err)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	o := api.Object{}
	if err := d.Decode(&o); err != nil {
		bug("an object cannot be read: %v", err)
	}
	return o
}

func bug(format string, values ...any) { panic("cluster: " + fmt.Sprintf(format, values...)) }
