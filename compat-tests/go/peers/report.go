package main

import (
	"errors"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// write writes the tables, and the page of details and the chart if they are asked for.
func (all results) write(o *options) error {
	text := all.summary()
	if o.details != "" {
		text += fmt.Sprintf("[All figures](%s) has medians of latencies, bytes written, syncs, and the flags of each load.\n", filepath.Base(o.details))
	}
	var err error
	if o.page == "" {
		fmt.Print(text)
	} else {
		err = replace(o.page, text)
	}
	return errors.Join(err, save(o.details, all.details()), save(o.chart, all.chart()))
}

func save(path, text string) error {
	if path == "" {
		return nil
	}
	return os.WriteFile(path, []byte(text), 0o644) //nolint:gosec // everybody may read it
}

// The markers around the text that is replaced.
const begins, ends = "<!-- peers -->\n", "<!-- /peers -->"

func replace(page, text string) error {
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(old), begins)
	_, after, found := strings.Cut(rest, ends)
	if !found {
		return fmt.Errorf("%s has no %s with %s behind it", page, strings.TrimSpace(begins), ends)
	}
	return save(page, before+begins+text+ends+after)
}

// table is a Markdown table.
type table [][]string

func (t *table) add(cells ...string) { *t = append(*t, cells) }

// text renders the table; "" if it has only its header.
func (t table) text(title string) (text string) {
	if len(t) < 2 {
		return ""
	}
	for i, cells := range t {
		if text += "| " + strings.Join(cells, " | ") + " |\n"; i == 0 {
			text += strings.Repeat("|---", len(cells)) + "|\n"
		}
	}
	return title + "\n\n" + text + "\n"
}

// summary has a line for each load.
func (all results) summary() string {
	head := []string{"load", "messages/s", "to the best other", "to the best that syncs", "to the disk", "CPU µs each", "confirm p99 ms", "delivery p99 ms", "MiB", "misses"}
	one, three := table{head}, table{head}
	grows := table{{"load", "messages/s", "CPU µs each", "Warren's CPU, to that with one", "misses"}}
	rest := table{{"state", "ms to the first connection", "CPU, % of a core", "MiB"}}
	least := 0.0
	for _, r := range all.rows() {
		rates, cpus, memory := r.each(amount, rate), r.each(short, cpu), r.perBroker(amount, r.memory)
		misses := strings.Join(append(r.misses(), r.failures()...), ", ")
		line := []string{
			strings.TrimPrefix(r.name, threeNodes), rates, ratio(r.own(rate), r.fastest(false)), ratio(r.own(rate), r.fastest(true)),
			ratio(r.own(rate), r.of(disk, rate)), cpus, r.each(short, confirm99), r.each(short, delivery99), memory, misses,
		}
		switch {
		case r.is(atRest):
			rest.add(strings.TrimPrefix(r.name, atRest), r.each(short, func(f *figures) float64 { return f.Start }),
				r.each(short, func(f *figures) float64 { return f.CPU / 1e4 }), memory)
		case r.is(growing):
			if r.is(growing + "1 queue") {
				least = r.own(cpu)
			}
			grows.add(strings.TrimPrefix(r.name, growing), rates, cpus, ratio(r.own(cpu), least), misses)
		case r.is(threeNodes):
			three.add(line...)
		default:
			one.add(line...)
		}
	}
	return all.legend() + one.text("### One node") + three.text("### Three nodes") + grows.text("### How cost grows") + rest.text("### At rest")
}

func (all results) legend() string {
	rounds := 0
	for _, r := range all.rows() {
		rounds = max(rounds, len(r.turns[warren]))
	}
	return fmt.Sprintf("Each cell has %s. Medians of up to %d rounds of %v s a load, %s; memory is the lowest of their peaks.\nA dash: the broker was not measured, as when it has no TLS address or no cluster, or the figure does not apply.\n\n",
		strings.Join(all.brokers(), " / "), rounds, all[0].Seconds, all[0].At.Format(time.DateOnly))
}

// details is a page with a line for each load and broker.
func (all results) details() string {
	figs := table{{"load", "broker", "messages/s", "CPU µs each", "load generator's CPU µs each", "confirm p50 / p99 ms", "delivery p50 / p99 ms", "MiB", "written / body", "syncs a message"}}
	flags := table{{"load", "flags of `warren perf`", "the disk, messages/s"}}
	for _, r := range all.rows() {
		if r.is(atRest) {
			continue
		}
		if r.flags != "" {
			flags.add(r.name, "`"+strings.ReplaceAll(r.flags, "@", "NAME")+"`", amount(r.of(disk, rate)))
		}
		for _, b := range r.brokers {
			of := func(figure func(*figures) float64) string { return short(r.of(b, figure)) }
			figs.add(r.name, b, amount(r.of(b, rate)), of(cpu), of(func(f *figures) float64 { return f.Client }),
				of(func(f *figures) float64 { return f.Confirm50 })+" / "+of(confirm99), of(func(f *figures) float64 { return f.Delivery50 })+" / "+of(delivery99),
				short(r.memory(b)), of(func(f *figures) float64 { return f.Written }), of(func(f *figures) float64 { return f.Syncs }))
		}
	}
	return "# Comparison with other brokers: all figures\n\n`make bench-peers` writes this page. [Performance](performance.md#comparison-with-other-brokers) says how it measures.\n\n" +
		figs.text("## Figures") + strings.TrimSuffix(flags.text("## Loads"), "\n")
}

// each returns one figure of all brokers.
func (r *row) each(write func(float64) string, figure func(*figures) float64) string {
	return r.perBroker(write, func(broker string) float64 { return r.of(broker, figure) })
}

// perBroker formats one value for each broker in one cell.
func (r *row) perBroker(write func(float64) string, value func(broker string) float64) string {
	var cells []string
	for _, b := range r.brokers {
		cells = append(cells, write(value(b)))
	}
	if text := strings.Join(cells, " / "); strings.Trim(text, "-/ ") != "" {
		return text
	}
	return "-"
}

func ratio(a, b float64) string {
	if b == 0 {
		return "-"
	}
	return short(a / b)
}

// short formats a number with two or three significant digits.
func short(v float64) string {
	switch {
	case v == 0:
		return "-"
	case v >= 10:
		return fmt.Sprintf("%.0f", v)
	case v >= 0.1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.2g", v)
}

// amount formats a rate for people to read.
func amount(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.2f M", v/1e6)
	case v >= 1e4:
		return fmt.Sprintf("%.0f k", v/1e3)
	}
	return short(v)
}

// colours of the brokers, Warren first.
var colours = []string{"#2f6fde", "#d9822b", "#2e9e5b", "#8e5bc0"}

// chart draws, for each load without a fixed rate, how the rates compare with the highest.
func (all results) chart() string {
	const left, width, line = 270, 420, 12
	var b strings.Builder
	y := 30
	for i, name := range all.brokers() {
		fmt.Fprintf(&b, `<text x="%d" y="16" fill="%s">%s</text>`+"\n", left+i*110, colours[i%len(colours)], html.EscapeString(name))
	}
	for _, r := range all.rows() {
		if r.has("-r") || r.is(atRest) || r.is(growing) {
			continue
		}
		top := max(r.own(rate), r.fastest(false), 1)
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end" fill="#777">%s</text>`+"\n", left-8, y+10, html.EscapeString(r.name))
		for i, name := range r.brokers {
			length := max(width*r.of(name, rate)/top, 1)
			fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.0f" height="%d" fill="%s"/><text x="%.0f" y="%d" fill="#777">%s</text>`+"\n",
				left, y, length, line-2, colours[i%len(colours)], left+length+5, y+9, amount(r.of(name, rate)))
			y += line
		}
		y += 6
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="system-ui, sans-serif" font-size="11">`+"\n%s</svg>\n", left+width+70, y, b.String())
}
