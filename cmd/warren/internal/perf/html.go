package perf

import (
	"bytes"
	_ "embed"
	"fmt"
	"html"
	"io"
	"math"
	"strings"
)

// reportHead is the head of the page, up to its title's place and from there on.
//
//go:embed report.html
var reportHead string

// series is a line of a chart.
type series struct {
	Name   string
	Values []float64
}

// page is written piece by piece. String arguments are escaped.
type page struct{ out bytes.Buffer }

func (p *page) write(format string, args ...any) {
	for i, arg := range args {
		if text, is := arg.(string); is {
			args[i] = html.EscapeString(text)
		}
	}
	fmt.Fprintf(&p.out, format, args...)
}

// The drawing's size.
const width, height = 720.0, 200.0

// writeHTML writes a self-contained page.
func (r *result) writeHTML(w io.Writer) error {
	rates := []series{{Name: "sent"}, {Name: "confirmed"}, {Name: "received"}}
	delivery, confirm := []series{{Name: "median"}, {Name: "99th percentile"}}, []series{{Name: "median"}, {Name: "99th percentile"}}
	for i := range r.Intervals {
		n := &r.Intervals[i]
		for at, count := range []uint64{n.Counts.Sent, n.Counts.Confirmed, n.Counts.Received} {
			rates[at].Values = append(rates[at].Values, float64(count)/n.Lasted)
		}
		n.Delivery.addTo(delivery)
		n.Confirm.addTo(confirm)
	}
	var p page
	p.out.WriteString(strings.Replace(reportHead, "TITLE", html.EscapeString(r.ID), 1))
	r.tables(&p)
	r.draw(&p, "Messages a second", "", rates)
	if r.Delivery != nil {
		r.draw(&p, "From sending to receiving", "ms", delivery)
	}
	if r.Confirm != nil {
		r.draw(&p, "From sending to the confirm", "ms", confirm)
	}
	_, err := w.Write(p.out.Bytes())
	return err
}

// addTo adds the median and the 99th percentile, in milliseconds, to their lines. Nil leaves a gap.
func (l *latency) addTo(lines []series) {
	median, high := math.NaN(), math.NaN()
	if l != nil {
		median, high = float64(l.P50)/1000, float64(l.P99)/1000
	}
	lines[0].Values, lines[1].Values = append(lines[0].Values, median), append(lines[1].Values, high)
}

// tables writes what was counted and measured over the whole load.
func (r *result) tables(p *page) {
	p.write("<h1>%s</h1>\n<p><code>%s</code><br>%s, %.1f s\n", r.ID, strings.Join(r.Command, " "), r.Began.Format("2006-01-02 15:04:05 MST"), r.Seconds)
	p.write("<table>\n<tr><th>Messages</th><th>in all</th><th>a second</th></tr>\n")
	p.write("<tr><th>sent</th><td>%d</td><td>%.0f</td></tr>\n", r.Counts.Sent, r.SendRate)
	p.write("<tr><th>received</th><td>%d</td><td>%.0f</td></tr>\n", r.Counts.Received, r.Rate)
	for _, row := range []struct {
		name  string
		count uint64
	}{{"confirmed", r.Counts.Confirmed}, {"refused", r.Counts.Nacked}, {"returned", r.Counts.Returned}} {
		if row.count > 0 {
			p.write("<tr><th>%s</th><td>%d</td><td></td></tr>\n", row.name, row.count)
		}
	}
	p.write("</table>\n<table>\n<tr><th>Microseconds</th><th>least</th><th>median</th><th>75 %%</th><th>95 %%</th><th>99 %%</th><th>99.9 %%</th><th>most</th></tr>\n")
	for _, row := range []struct {
		name string
		l    *latency
	}{{"until received", r.Delivery}, {"until confirmed", r.Confirm}} {
		if l := row.l; l != nil {
			p.write("<tr><th>%s</th>", row.name)
			for _, n := range []int64{l.Min, l.P50, l.P75, l.P95, l.P99, l.P999, l.Max} {
				p.write("<td>%d</td>", n)
			}
			p.write("</tr>\n")
		}
	}
	p.write("</table>\n")
}

// draw draws lines over the time of the load. A missing value is skipped, and its neighbours are connected.
func (r *result) draw(p *page, title, unit string, list []series) {
	top, end := 0.0, r.Intervals[len(r.Intervals)-1].Seconds // with the warm-up
	for _, s := range list {
		for _, v := range s.Values {
			if !math.IsNaN(v) {
				top = max(top, v)
			}
		}
	}
	p.write("<figure>\n<figcaption><b>%s</b> ", title)
	for n, s := range list {
		p.write(`<span class="l%d">%s</span>`, n, s.Name)
	}
	p.write(`</figcaption>
<svg viewBox="0 -16 720 236" role="img" aria-label="%s">
<rect class="frame" width="720" height="200"/>
<text y="-4">%s %s</text><text x="720" y="216" text-anchor="end">%.0f s</text>
`, title, round(top), unit, end)
	for n, s := range list {
		points := []string{}
		for i, v := range s.Values {
			if !math.IsNaN(v) && top > 0 {
				points = append(points, fmt.Sprintf("%.1f,%.1f", width*r.Intervals[i].Seconds/end, height*(1-v/top)))
			}
		}
		p.write(`<polyline class="l%d" points="%s"/>`+"\n", n, strings.Join(points, " "))
	}
	p.write("</svg>\n</figure>\n")
}

// round formats a number for people to read.
func round(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.2f M", v/1e6)
	case v >= 1e4:
		return fmt.Sprintf("%.0f k", v/1e3)
	case v >= 10:
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
