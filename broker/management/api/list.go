package api

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/pattern"
)

// List is objects that are made only when they are shown: a page of a hundred out of a hundred thousand costs a hundred.
type List struct {
	Names []string // what a filter looks at
	Show  func(indexes []int) []Object
	Keys  func(indexes []int, field []string) (c Column, ok bool) // the field of each, if there is a short way to it; may be nil
	Paged bool                                                    // may be cut into pages
	Large bool                                                    // its objects are made one at a time
}

// chunk is how many objects are made at a time.
const chunk = 500

// NewList is a list of anything that has a name, and of which show makes objects.
func NewList[T any](all []T, name func(T) string, show func(part []T) []Object) *List {
	return &List{Names: Each(all, name), Show: func(indexes []int) []Object { return show(Pick(all, indexes)) }}
}

// Pick returns those that stand at some places.
func Pick[T any](all []T, indexes []int) []T {
	return Each(indexes, func(at int) T { return all[at] })
}

// Each returns what f makes of every element of a list. It is never nil, which JSON would show as null.
func Each[T, U any](all []T, f func(T) U) []U {
	out := make([]U, len(all))
	for i, one := range all {
		out[i] = f(one)
	}
	return out
}

// ListOf is a list of objects that cost nothing to make.
func ListOf(objects []Object) *List {
	name := func(o Object) string { text, _ := o["name"].(string); return text }
	return NewList(objects, name, func(part []Object) []Object { return part })
}

// Pages lets a list be cut into pages.
func (l *List) Pages() *List {
	l.Paged = true
	return l
}

// view is how a list is wanted.
type view struct {
	columns    [][]string
	sort       []string
	reverse    bool
	page, size int // page 0: all
	name       string
	regex      *pattern.Pattern
	nothing    bool      // the filter is no pattern: it lets nothing through
	until      time.Time // patterns may be looked for until then
}

// patternTime is how long a list may take to look for a pattern in its names: some patterns take long for each.
const patternTime = 5 * time.Second

// Pages.
const (
	pageSizeDefault = 100
	pageSizeMax     = 500
)

func readView(query url.Values, paged bool) (view, error) {
	var v view
	v.columns = readColumns(query)
	if field := query.Get("sort"); field != "" {
		v.sort = strings.Split(field, ".")
	}
	v.reverse = query.Get("sort_reverse") == "true"
	if !paged || !query.Has("page") {
		return v, nil
	}
	var err, err2 error
	size := query.Get("page_size")
	v.page, err = strconv.Atoi(query.Get("page"))
	v.size = pageSizeDefault
	if size != "" {
		v.size, err2 = strconv.Atoi(size)
	} else {
		size = "undefined"
	}
	if err != nil || err2 != nil {
		return v, BadRequest("Pagination parameters are invalid")
	}
	if v.page < 1 || v.size < 1 || v.size > pageSizeMax {
		return v, &Failure{
			Status: http.StatusBadRequest, Kind: "invalid_pagination_parameters",
			Reason: fmt.Sprintf("Invalid pagination parameters: page number %d, page size %s", v.page, size),
		}
	}
	v.name = strings.ToLower(query.Get("name"))
	if v.name != "" && query.Get("use_regex") == "true" {
		v.regex, err = pattern.Compile("(?i)" + query.Get("name"))
		v.nothing = err != nil
		v.until = time.Now().Add(patternTime)
	}
	return v, nil
}

// readColumns reads what is wanted of objects: a,b.c
func readColumns(query url.Values) (columns [][]string) {
	if !query.Has("columns") {
		return nil
	}
	for _, column := range strings.Split(query.Get("columns"), ",") {
		columns = append(columns, strings.Split(column, "."))
	}
	return columns
}

func (v *view) lets(name string) bool {
	switch {
	case v.nothing:
		return false
	case v.regex != nil:
		return v.regex.Match(name)
	case v.name != "":
		return strings.Contains(strings.ToLower(name), v.name)
	}
	return true
}

// choose returns which objects are let through.
func (l *List) choose(v *view) ([]int, error) {
	indexes := make([]int, 0, len(l.Names))
	for i, name := range l.Names {
		if v.page == 0 || v.lets(name) {
			indexes = append(indexes, i)
		}
		if v.regex != nil && i%64 == 63 && time.Now().After(v.until) {
			return nil, BadRequest(fmt.Sprintf("looking for %s takes too long", v.regex))
		}
	}
	return indexes, nil
}

// arrange returns those objects that stand from one place up to another, once all are in the order that is wanted.
func (l *List) arrange(indexes []int, v *view, from, to int) []int {
	if v.reverse {
		from, to = len(indexes)-to, len(indexes)-from
	}
	if len(v.sort) > 0 {
		l.order(indexes, v.sort, from, to)
	}
	indexes = indexes[from:to]
	if v.reverse {
		slices.Reverse(indexes)
	}
	return indexes
}

// wholeFields are not trimmed, as in RabbitMQ. They are no Whole, for lists are sorted by what is in them, and other nodes send them.
var wholeFields = []string{"arguments", "client_properties", "metadata"}

// trim returns of an object what is wanted. An object of which nothing is left is an empty list, as RabbitMQ has it.
func trim(o Object, columns [][]string) any {
	if columns == nil {
		return o
	}
	out := Object{}
	byName := map[string][][]string{} // what is wanted of a field; an empty path is all of it
	for _, column := range columns {
		byName[column[0]] = append(byName[column[0]], column[1:])
	}
	for name, paths := range byName {
		value, ok := o[name]
		if !ok {
			continue
		}
		if !slices.Contains(wholeFields, name) {
			value = trimField(value, paths)
		}
		out[name] = value
	}
	if len(out) == 0 {
		return []any{}
	}
	return out
}

// trimField returns of a value what is wanted; lists are trimmed element by element.
func trimField(value any, paths [][]string) any {
	if slices.ContainsFunc(paths, func(path []string) bool { return len(path) == 0 }) {
		return value
	}
	switch v := value.(type) {
	case Object:
		if len(v) > 0 {
			return trim(v, paths)
		}
	case []any: // as other nodes say it
		return Each(v, func(element any) any {
			o, _ := element.(Object)
			return trim(o, paths)
		})
	case []Object:
		return Each(v, func(o Object) any { return trim(o, paths) })
	}
	return value
}

// Whole is an object that is shown as a whole or not at all.
type Whole map[string]any

// writeSize is how much of a list is gathered before it is sent.
const writeSize = 64 << 10

// send sends the list as it is wanted.
func (l *List) send(w http.ResponseWriter, status int, query url.Values) error {
	v, err := readView(query, l.Paged)
	if err != nil {
		return err
	}
	indexes, err := l.choose(&v)
	if err != nil {
		return err
	}
	filtered := len(indexes)
	pages := (filtered + v.size - 1) / max(v.size, 1)
	from, to := 0, filtered
	if v.page > 0 {
		if v.page > max(pages, 1) {
			return &Failure{
				Status: http.StatusBadRequest, Kind: "page_out_of_range",
				Reason: fmt.Sprintf("Page out of range, page: %d page size: %d, len: %d", v.page, v.size, filtered),
			}
		}
		from = (v.page - 1) * v.size
		to = min(from+v.size, filtered)
	}
	if v.page == 0 && len(v.sort) == 0 && !v.reverse {
		indexes = nil // all, as they are
	} else {
		indexes = l.arrange(indexes, &v, from, to)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	out := bufio.NewWriterSize(w, writeSize)
	defer out.Flush()
	if v.page == 0 {
		l.stream(out, indexes, v.columns)
		return nil
	}
	fmt.Fprintf(out, `{"filtered_count":%d,"item_count":%d,"items":`, filtered, len(indexes))
	l.stream(out, indexes, v.columns)
	fmt.Fprintf(out, `,"page":%d,"page_count":%d,"page_size":%d,"total_count":%d}`, v.page, pages, v.size, len(l.Names))
	return nil
}

// stream writes objects, some at a time; nil is all. Errors mean that whoever asked is gone.
//
// Whoever asks for much and reads nothing holds what is on its way to it: so objects are made into text before any of it is sent, and
// where many lists are on their way, fewer at a time.
func (l *List) stream(w io.Writer, indexes []int, columns [][]string) {
	most := chunk
	if streams.Add(1) > streamsMany {
		most = chunkLeast
	}
	defer streams.Add(-1)
	if l.Large {
		most = 1
	}
	_, _ = io.WriteString(w, "[")
	first := true
	for part := range l.parts(indexes, most) {
		text := l.text(part, columns, first)
		first = false
		if _, err := w.Write(text); err != nil {
			return
		}
	}
	_, _ = io.WriteString(w, "]")
}

// making has a place for each list of which objects are made at the same moment: others wait, so that messages need not.
var making = make(chan struct{}, runtime.GOMAXPROCS(0))

// streams is how many lists are on their way to whoever asked for them.
var streams atomic.Int64

const (
	// streamsMany is from how many lists on each takes less memory.
	streamsMany = 16
	// chunkLeast is how many objects are made at a time then.
	chunkLeast = 50
)

// parts cuts indexes into parts; nil is all.
func (l *List) parts(indexes []int, size int) iter.Seq[[]int] {
	if indexes != nil {
		return slices.Chunk(indexes, size)
	}
	return func(yield func([]int) bool) {
		part := make([]int, 0, size)
		for at := range l.Names {
			if part = append(part, at); len(part) == size || at == len(l.Names)-1 {
				if !yield(part) {
					return
				}
				part = part[:0]
			}
		}
	}
}

// text makes objects and gives them as JSON, with commas between them, and one before them unless they are the first.
func (l *List) text(part []int, columns [][]string, first bool) []byte {
	making <- struct{}{}
	defer func() { <-making }()
	var out []byte
	for _, o := range l.Show(part) {
		if !first {
			out = append(out, ',')
		}
		first = false
		out = append(out, encode(trim(o, columns))...)
	}
	return out
}

// encode is JSON that leaves <, > and & as they are.
func encode(value any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		bug("an answer cannot be written: %v", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
