package api

import (
	"maps"
	"slices"
	"strings"
)

// Needs names the top-level fields that an answer is made from, sorted. Nil: all of them.
type Needs []string

// Needs returns the fields that the request shows or sorts by.
func (q *Request) Needs() (n Needs) {
	query := q.HTTP.URL.Query()
	for _, column := range readColumns(query) {
		n = append(n, column[0])
	}
	if by, _, _ := strings.Cut(query.Get("sort"), "."); n != nil && by != "" {
		n = append(n, by)
	}
	slices.Sort(n)
	return slices.Compact(n)
}

// Only reports whether every needed field is among some.
func (n Needs) Only(among func(field string) bool) bool {
	return n != nil && !slices.ContainsFunc(n, func(field string) bool { return !among(field) })
}

// Keep removes the fields that are not needed from an object, and returns it.
func (n Needs) Keep(o Object) Object {
	if n != nil {
		maps.DeleteFunc(o, func(field string, _ any) bool { _, needed := slices.BinarySearch(n, field); return !needed })
	}
	return o
}
