package main

import (
	"fmt"
	"html"
	"os"
	"slices"
	"strings"
	"time"
)

// results are the figures by load and broker, in the order in which they came.
type results map[string]map[string][]figures

func (r results) add(load, broker string, f figures) {
	if r[load] == nil {
		r[load] = map[string][]figures{}
	}
	r[load][broker] = append(r[load][broker], f)
}

// median gives the median of one figure.
func median(list []figures, of func(f *figures) float64) float64 {
	if len(list) == 0 {
		return 0
	}
	values := make([]float64, len(list))
	for i := range list {
		values[i] = of(&list[i])
	}
	slices.Sort(values)
	if n := len(values); n%2 == 0 {
		return (values[n/2-1] + values[n/2]) / 2
	}
	return values[len(values)/2]
}

// write writes the table and the chart.
func (r results) write(brokers []peer, page, chart string) error {
	text := r.table(brokers)
	if page == "" {
		fmt.Print(text)
	} else if err := replace(page, text); err != nil {
		return err
	}
	if chart == "" {
		return nil
	}
	return os.WriteFile(chart, []byte(r.chart(brokers)), 0o644) //nolint:gosec // everybody may read it
}

// The marks around what is replaced.
const begins, ends = "<!-- peers -->\n", "<!-- /peers -->"

func replace(page, text string) error {
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, begun := strings.Cut(string(old), begins)
	if !begun { // it gets a part of its own
		before, rest = strings.TrimRight(before, "\n")+"\n\n## Beside other brokers\n\n`make bench-peers` gives all of them the same loads.\n\n", ends+"\n"
	}
	_, after, ended := strings.Cut(rest, ends)
	if !ended {
		return fmt.Errorf("%s has %s and no %s behind it", page, strings.TrimSpace(begins), ends)
	}
	return os.WriteFile(page, []byte(before+begins+text+ends+after), 0o644) //nolint:gosec // everybody may read it
}

func (r results) table(brokers []peer) string {
	var b strings.Builder
	rounds := 0
	fmt.Fprint(&b, "| load | broker | messages/s | to the best other | CPU µs each | confirm p50 / p99 ms | delivery p50 / p99 ms | MiB | written / body | syncs a message |\n|---|---|---|---|---|---|---|---|---|---|\n")
	for _, l := range loads {
		if r[l.name] == nil {
			continue
		}
		for _, p := range brokers {
			list := r[l.name][p.name]
			rounds = max(rounds, len(list)) // Warren is first, and has them all
			name := p.name
			if len(list) < rounds {
				name += fmt.Sprintf(" (%d failed)", rounds-len(list))
			}
			of := func(f func(*figures) float64) float64 { return median(list, f) }
			rate := of(func(f *figures) float64 { return f.rate })
			ratio := ""
			if best := r.best(l.name, p.name); best > 0 {
				ratio = fmt.Sprintf("%.2f", rate/best)
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %.1f | %s | %s | %.0f | %.1f | %.2g |\n", l.name, name, amount(rate), ratio, of(func(f *figures) float64 { return f.cpu }),
				pair(of(func(f *figures) float64 { return f.confirmed }), of(func(f *figures) float64 { return f.confirmP })),
				pair(of(func(f *figures) float64 { return f.delivered }), of(func(f *figures) float64 { return f.deliverP })),
				of(func(f *figures) float64 { return f.memory }), of(func(f *figures) float64 { return f.written }), of(func(f *figures) float64 { return f.syncs }))
		}
	}
	fmt.Fprintf(&b, "\nMedians of %d rounds, the brokers in turns, %s. Bodies are kept on the disk unless it says otherwise.\n", rounds, time.Now().UTC().Format(time.DateOnly))
	return b.String()
}

// best is the highest rate of the others.
func (r results) best(load, but string) (best float64) {
	for name, list := range r[load] {
		if name != but {
			best = max(best, median(list, func(f *figures) float64 { return f.rate }))
		}
	}
	return best
}

func pair(a, b float64) string {
	if a == 0 && b == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f / %.1f", a, b)
}

// amount writes a rate so that people can read it.
func amount(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.2f M", v/1e6)
	case v >= 1e4:
		return fmt.Sprintf("%.0f k", v/1e3)
	}
	return fmt.Sprintf("%.0f", v)
}

// colours of the brokers, Warren first.
var colours = []string{"#2f6fde", "#d9822b", "#2e9e5b", "#8e5bc0"}

// chart draws, for each load, how the rates compare with the highest.
func (r results) chart(brokers []peer) string {
	const left, width, row = 230, 420, 14
	var b strings.Builder
	y := 30
	for i, p := range brokers {
		fmt.Fprintf(&b, `<text x="%d" y="16" fill="%s">%s</text>`+"\n", left+i*110, colours[i%len(colours)], html.EscapeString(p.name))
	}
	for _, l := range loads {
		if r[l.name] == nil {
			continue
		}
		top := r.best(l.name, "")
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end" fill="#777">%s</text>`+"\n", left-8, y+11, html.EscapeString(l.name))
		for i, p := range brokers {
			rate := median(r[l.name][p.name], func(f *figures) float64 { return f.rate })
			long := max(width*rate/max(top, 1), 1)
			fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.0f" height="%d" fill="%s"/><text x="%.0f" y="%d" fill="#777">%s</text>`+"\n",
				left, y, long, row-3, colours[i%len(colours)], left+long+5, y+10, amount(rate))
			y += row
		}
		y += 8
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="system-ui, sans-serif" font-size="12">`+"\n%s</svg>\n", left+width+70, y, b.String())
}
