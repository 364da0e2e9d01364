package cluster

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/stats"
)

// Sum adds up the statistics that several nodes report for the same object. All objects are handed over: the result is made of them.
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

// joined adds up two lists of samples, newest first, and concatenates other lists. Nodes take samples at different moments, so one list may
// be a step ahead: where a sample is missing, the one before it counts, or the oldest.
func joined(a, b []any) []any {
	if len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, isNoSample) || slices.ContainsFunc(b, isNoSample) {
		return append(a, b...)
	}
	if len(b) > len(a) || len(b) == len(a) && timeOf(b[0]) > timeOf(a[0]) {
		a, b = b, a
	}
	for _, value := range a {
		for len(b) > 1 && timeOf(b[0]) > timeOf(value) {
			b = b[1:]
		}
		o := value.(api.Object)
		o["sample"] = sum(o["sample"], b[0].(api.Object)["sample"])
	}
	return a
}

func isNoSample(value any) bool {
	o, _ := value.(api.Object)
	return o["timestamp"] == nil
}

func timeOf(sample any) float64 {
	ms, _ := api.Number(sample.(api.Object)["timestamp"])
	return ms
}

// plain gives the samples in an object the types that they have in another node's answer, so that the two can be added.
func plain(o api.Object) api.Object {
	for key, value := range o {
		switch v := value.(type) {
		case api.Object:
			plain(v)
		case []stats.Sample:
			o[key] = api.Each(v, func(s stats.Sample) any { return api.Object{"sample": s.Value, "timestamp": s.Time} })
		}
	}
	return o
}
