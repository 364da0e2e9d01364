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

// Column holds one field of many objects, for sorting: Numbers if all values are numbers, otherwise Keys.
type Column struct {
	Numbers []float64
	Keys    []SortKey
}

// ColumnOf builds a column from one value per element.
func ColumnOf[T any](all []T, value func(T) any) Column {
	return Column{Keys: Each(all, func(one T) SortKey { return KeyOf(value(one)) })}
}

func (c *Column) len() int { return max(len(c.Numbers), len(c.Keys)) }

// compare orders two rows. Equal values keep their original order.
func (c *Column) compare(a, b int) int {
	if c.Numbers != nil {
		return cmp.Or(cmp.Compare(c.Numbers[a], c.Numbers[b]), cmp.Compare(a, b))
	}
	return cmp.Or(c.Keys[a].compare(&c.Keys[b]), cmp.Compare(a, b))
}

// order partially sorts indexes by a field: the positions [from, to) end up sorted, and the rest lie unordered on either side. Unless the
// field has a fast path, every object is built and discarded.
func (l *List) order(indexes []int, field []string, from, to int) {
	c := l.column(indexes, field)
	places := make([]int, c.len())
	for i := range places {
		places[i] = i
	}
	quickselect(places, from, c.compare)
	quickselect(places[from:], to-from, c.compare)
	slices.SortFunc(places[from:to], c.compare)
	for i, was := range places {
		places[i] = indexes[was]
	}
	copy(indexes, places)
}

// column returns one field of each object, by a fast path if there is one. Names are always available.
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

// quickselect moves the smallest elements to list[:first]. No two elements may compare equal. It takes linear time, so fetching a page is
// cheaper than a full sort.
func quickselect(list []int, first int, compare func(a, b int) int) {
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

// Dig returns a nested field, or nil.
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

// sortKind is the kind of a value. Erlang's order is numbers, atoms, strings.
type sortKind uint8

const (
	sortNumber sortKind = iota
	sortWord
	sortText
)

// KeyOf returns the sort key of a value. A missing value counts as 0.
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

// Number converts any numeric type to float64. A missing value is 0.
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
