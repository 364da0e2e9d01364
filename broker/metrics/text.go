package metrics

import (
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// page buffers the text of a response to Prometheus.
type page struct {
	ctx    context.Context
	out    io.Writer
	text   []byte
	broken bool
}

// pageMax is the number of buffered bytes at which the page is flushed.
const pageMax = 64 << 10

// kind is the type of a metric.
type kind string

const (
	counter   kind = "counter"
	gauge     kind = "gauge"
	untyped   kind = "untyped"
	histogram kind = "histogram"
)

// head writes the TYPE and HELP lines of a metric. Its series must follow.
func (p *page) head(name string, k kind, help string) {
	p.text = fmt.Appendf(p.text, "# TYPE %s %s\n# HELP %s %s\n", name, k, name, help)
}

// series writes one number. labels is empty or made by label.
func (p *page) series(name, labels string, value float64) {
	p.text = append(p.text, name...)
	if labels != "" {
		p.text = append(append(append(p.text, '{'), labels...), '}')
	}
	p.text = append(appendNumber(append(p.text, ' '), value), '\n')
	if len(p.text) >= pageMax {
		p.flush()
	}
}

// one writes a metric that is a single number.
func (p *page) one(name string, k kind, help string, value float64) {
	p.head(name, k, help)
	p.series(name, "", value)
}

// flush writes the buffered text. After a write error, further output is discarded.
func (p *page) flush() {
	if !p.broken {
		_, err := p.out.Write(p.text)
		p.broken = err != nil
	}
	p.text = p.text[:0]
}

// wholeMax is the bound up to which a float64 represents every integer exactly.
const wholeMax = 1 << 53

func appendNumber(dst []byte, value float64) []byte {
	if value == math.Trunc(value) && math.Abs(value) < wholeMax {
		return strconv.AppendInt(dst, int64(value), 10)
	}
	return strconv.AppendFloat(dst, value, 'g', -1, 64)
}

// label formats alternating names and values as labels. Values are sanitised, so that one with invalid UTF-8 cannot break the whole page.
func label(pairs ...string) string {
	var text []byte
	for i := 0; i < len(pairs); i += 2 {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(append(text, pairs[i]...), '=', '"')
		text = append(append(text, escapes.Replace(valid(pairs[i+1]))...), '"')
	}
	return string(text)
}

// valid replaces each invalid UTF-8 byte with U+FFFD and the byte's hex value, so that names that differ only in such bytes remain distinct series.
func valid(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	var text []byte
	for at, r := range name {
		if text = utf8.AppendRune(text, r); r == utf8.RuneError && !strings.HasPrefix(name[at:], "\uFFFD") {
			text = fmt.Appendf(text, "%02X", name[at])
		}
	}
	return string(text)
}

var escapes = strings.NewReplacer("\n", `\n`, `"`, `\"`, `\`, `\\`)

// metric is a number that every object of a kind has.
type metric[T any] struct {
	name  string
	kind  kind
	help  string
	value func(*T) float64
	// whole returns the node-wide value, if that is not the sum over the current objects.
	whole func(*nodeView) float64
}

// family is a set of metrics that are requested together, under RabbitMQ's name for the set.
type family[T any] struct {
	name    string
	metrics []metric[T]
}

// each writes metrics per object.
func (p *page) each[T any](prefix string, metrics []metric[T], objects []T, labels func(*T) string) {
	known := make([]string, len(objects))
	for i := range objects {
		known[i] = labels(&objects[i])
	}
	for _, m := range metrics {
		p.head(prefix+m.name, m.kind, m.help)
		for j := range objects {
			p.series(prefix+m.name, known[j], m.value(&objects[j]))
		}
	}
}

// add adds an object's values to sums, which has one element per metric of the family.
func (f *family[T]) add(sums []float64, object *T) {
	for i := range f.metrics {
		if m := &f.metrics[i]; m.whole == nil {
			sums[i] += m.value(object)
		}
	}
}

// total writes a family as node-wide totals.
func (f *family[T]) total(p *page, all *nodeView, sums []float64) {
	for i := range f.metrics {
		m := &f.metrics[i]
		if m.whole != nil {
			sums[i] = m.whole(all)
		}
		p.head(prefix+m.name, m.kind, m.help)
		if !math.IsNaN(sums[i]) { // NaN: the metric exists only per object
			p.series(prefix+m.name, "", sums[i])
		}
	}
}
