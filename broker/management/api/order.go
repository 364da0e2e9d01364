package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
)

// Column is a field of objects, to sort them by: numbers if all of them are numbers, or else keys.
type Column struct {
	Numbers []float64
	Keys    []SortKey
}

// ColumnOf makes a column of a value of each.
func ColumnOf[T any](all []T, value func(T) any) Column {
	return Column{Keys: Each(all, func(one T) SortKey { return KeyOf(value(one)) })}
}

func (c *Column) len() int { return max(len(c.Numbers), len(c.Keys)) }

// compare says which of two comes first. Those that are equal stay as they were.
func (c *Column) compare(a, b int) int {
	if c.Numbers != nil {
		return cmp.Or(cmp.Compare(c.Numbers[a], c.Numbers[b]), cmp.Compare(a, b))
	}
	return cmp.Or(c.Keys[a].compare(&c.Keys[b]), cmp.Compare(a, b))
}

// order puts in order by a field what then stands from one place up to another; the rest is before or behind, in no order.
// Unless there is a short way to the field, objects are made and dropped again.
func (l *List) order(indexes []int, field []string, from, to int) {
	c := l.column(indexes, field)
	places := make([]int, c.len())
	for i := range places {
		places[i] = i
	}
	split(places, from, c.compare)
	split(places[from:], to-from, c.compare)
	slices.SortFunc(places[from:to], c.compare)
	for i, was := range places {
		places[i] = indexes[was]
	}
	copy(indexes, places)
}

// column returns a field of each, by a short way if there is one. Names are known.
func (l *List) column(indexes []int, field []string) Column {
	if len(field) == 1 && field[0] == "name" {
		return ColumnOf(indexes, func(at int) any { return l.Names[at] })
	}
	if l.Keys != nil {
		if c, ok := l.Keys(indexes, field); ok {
			return c
		}
	}
	keys := make([]SortKey, 0, len(indexes))
	for part := range slices.Chunk(indexes, chunk) {
		for _, o := range l.Show(part) {
			keys = append(keys, KeyOf(Dig(o, field)))
		}
	}
	return Column{Keys: keys}
}

// split puts those that come first before the others. No two of them are equal. What it costs grows with the length, and
// not as that of sorting does: what is asked for is a page.
func split(list []int, first int, compare func(a, b int) int) {
	for low, high := 0, len(list); low < first && first < high; {
		part := list[low:high]
		last, below := len(part)-1, 0
		at := rand.IntN(len(part))
		part[at], part[last] = part[last], part[at]
		for i := range last {
			if compare(part[i], part[last]) < 0 {
				part[i], part[below] = part[below], part[i]
				below++
			}
		}
		part[below], part[last] = part[last], part[below]
		if middle := low + below; first <= middle {
			high = middle
		} else {
			low = middle + 1
		}
	}
}

// Dig returns a field of a field.
func Dig(value any, field []string) any {
	for _, name := range field {
		inner, ok := value.(Object)
		if !ok {
			return nil
		}
		value = inner[name]
	}
	return value
}

// SortKey is a value to sort by.
type SortKey struct {
	kind   sortKind
	number float64
	text   string
}

// sortKind is of what kind a value is: Erlang orders numbers, words that are no strings, strings.
type sortKind uint8

const (
	sortNumber sortKind = iota
	sortWord
	sortText
)

// KeyOf makes a key of a value. What is missing counts as 0.
func KeyOf(value any) SortKey {
	if n, ok := Number(value); ok {
		return SortKey{kind: sortNumber, number: n}
	}
	if s, ok := value.(string); ok {
		return SortKey{kind: sortText, text: s}
	}
	return SortKey{kind: sortWord, text: fmt.Sprint(value)}
}

func (k *SortKey) compare(with *SortKey) int {
	return cmp.Or(cmp.Compare(k.kind, with.kind), cmp.Compare(k.number, with.number), strings.Compare(k.text, with.text))
}

// Number returns a number of any kind. What is missing is 0.
func Number(value any) (float64, bool) {
	if text, isJSON := value.(json.Number); isJSON {
		f, err := text.Float64()
		return f, err == nil
	}
	switch n := reflect.ValueOf(value); {
	case value == nil:
		return 0, true
	case n.CanInt():
		return float64(n.Int()), true
	case n.CanUint():
		return float64(n.Uint()), true
	case n.CanFloat():
		return n.Float(), true
	}
	return 0, false
}
