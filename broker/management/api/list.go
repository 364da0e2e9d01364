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

// List is a list whose objects are built lazily: a page of a hundred out of a hundred thousand builds only a hundred.
type List struct {
	Names []string // what the name filter matches against
	Show  func(indexes []int) []Object
	Keys  func(indexes []int, field []string) (c Column, ok bool) // fast path to one field of each object; may be nil
	Paged bool                                                    // supports pagination
	Large bool                                                    // its objects are built one at a time

	of *Request // which it answers; set when it is sent
}

// chunk is how many objects are built at a time.
const chunk = 500

// NewList returns a list of named items, whose objects are built by show.
func NewList[T any](all []T, name func(T) string, show func(part []T) []Object) *List {
	return &List{Names: Each(all, name), Show: func(indexes []int) []Object { return show(Pick(all, indexes)) }}
}

// Pick returns the elements at the given indexes.
func Pick[T any](all []T, indexes []int) []T {
	return Each(indexes, func(at int) T { return all[at] })
}

// Each maps f over a slice. The result is never nil, which JSON would show as null.
func Each[T, U any](all []T, f func(T) U) []U {
	out := make([]U, len(all))
	for i, one := range all {
		out[i] = f(one)
	}
	return out
}

// ListOf returns a list of objects that are already built.
func ListOf(objects []Object) *List {
	name := func(o Object) string { text, _ := o["name"].(string); return text }
	return NewList(objects, name, func(part []Object) []Object { return part })
}

// Pages enables pagination for the list.
func (l *List) Pages() *List {
	l.Paged = true
	return l
}

// view holds the query's options for a list: columns, order, page and filter.
type view struct {
	columns    [][]string
	sort       []string
	reverse    bool
	page, size int // page 0: all
	name       string
	regex      *pattern.Pattern
	nothing    bool      // the filter is an invalid pattern: nothing matches
	until      time.Time // deadline for pattern matching
}

// patternTime limits the total time for matching a pattern against a list's names, since some patterns are slow.
const patternTime = 5 * time.Second

// Page sizes.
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

// readColumns parses the columns parameter, such as a,b.c
func readColumns(query url.Values) (columns [][]string) {
	if !query.Has("columns") {
		return nil
	}
	for column := range strings.SplitSeq(query.Get("columns"), ",") {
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

// choose returns the indexes of the objects that pass the filter.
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

// arrange returns the indexes at the positions [from, to) of the requested order.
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

// wholeFields are not trimmed, as in RabbitMQ. They cannot have the type Whole, because lists are sorted by their contents and other nodes send them.
var wholeFields = []string{"arguments", "client_properties", "metadata"}

// trim returns the requested columns of an object. As in RabbitMQ, an object with no fields left becomes an empty list.
func trim(o Object, columns [][]string) any {
	if columns == nil {
		return o
	}
	out := Object{}
	byName := map[string][][]string{} // requested paths within a field; an empty path selects all of it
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

// trimField returns the requested paths of a value. Lists are trimmed element by element.
func trimField(value any, paths [][]string) any {
	if slices.ContainsFunc(paths, func(path []string) bool { return len(path) == 0 }) {
		return value
	}
	switch v := value.(type) {
	case Object:
		if len(v) > 0 {
			return trim(v, paths)
		}
	case []any: // as decoded from another node's answer
		return Each(v, func(element any) any {
			o, _ := element.(Object)
			return trim(o, paths)
		})
	case []Object:
		return Each(v, func(o Object) any { return trim(o, paths) })
	}
	return value
}

// Whole is an object whose fields are never trimmed.
type Whole map[string]any

// writeSize is the size of the write buffer for a list.
const writeSize = 64 << 10

// send writes the list, filtered, sorted and paginated according to the query.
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
		indexes = nil // all, in their original order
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

// stream writes the objects in chunks; nil indexes means all. A write error means that the client is gone.
//
// A client that requests a long list and does not read pins the chunk in flight. Each chunk is therefore encoded before any of it is sent,
// and chunks are smaller while many lists are being sent.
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

// buildSlots limits how many lists build objects concurrently, so that they do not delay messages.
var buildSlots = make(chan struct{}, min(runtime.GOMAXPROCS(0), buildSlotsMost))

// buildSlotsMost bounds the memory of those objects on a host with many cores.
const buildSlotsMost = 8

// slotPatience is how long a list keeps its build slot while it waits.
const slotPatience = 50 * time.Millisecond

// Await runs wait, which waits for groups or other nodes. If they are slow, the build slot of the request's list serves other lists meanwhile.
func (q *Request) Await(wait func()) {
	if q.building {
		lend := time.AfterFunc(slotPatience, func() { <-buildSlots })
		defer func() {
			if !lend.Stop() {
				buildSlots <- struct{}{}
			}
		}()
	}
	wait()
}

// streams is the number of lists being sent.
var streams atomic.Int64

const (
	// streamsMany is the number of concurrent lists above which each uses less memory.
	streamsMany = 16
	// chunkLeast is the chunk size above streamsMany.
	chunkLeast = 50
)

// parts splits indexes into chunks; nil means all.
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

// text builds objects and returns them as comma-separated JSON, with a leading comma unless first is set.
func (l *List) text(part []int, columns [][]string, first bool) []byte {
	buildSlots <- struct{}{}
	l.of.building = true
	defer func() {
		l.of.building = false
		<-buildSlots
	}()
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

// encode returns JSON without escaping <, > and &.
func encode(value any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		bug("an answer cannot be written: %v", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
