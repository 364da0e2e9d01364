// Package logs manages the log's destinations, format and levels.
//
//  1. New makes a Book of one or more Outputs.
//  2. Book.Area returns the logger of an area: connection, channel, queue, user, ra or federation. Any other name gets the default area.
//  3. Book.SetLevels changes the levels while loggers are in use.
package logs

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/rs/zerolog"
)

// Output is a destination of the log.
type Output struct {
	Writer io.Writer
	JSON   bool // one object per line; otherwise text
	// Level is the minimum level written to it.
	Level zerolog.Level
	// Area makes it the only output of that area, and of no other. Default: it gets all areas that have no output of their own.
	Area string
}

// Areas have a level of their own.
var Areas = []string{"connection", "channel", "queue", "user", "ra", "federation"}

// rest is the area of everything outside Areas.
const rest = "default"

// Levels are levels by area; a missing area has the level of "default".
type Levels map[string]zerolog.Level

// Book is the log.
type Book struct {
	out     map[string]zerolog.Logger // by Output.Area
	outputs []*output
	areas   map[string]*area
}

// area is a hook that discards events below its level.
type area struct{ level atomic.Int32 }

// Run implements zerolog.Hook.
func (a *area) Run(e *zerolog.Event, level zerolog.Level, _ string) {
	if level < zerolog.Level(a.level.Load()) {
		e.Discard()
	}
}

// output is a writer that drops lines below its level.
type output struct {
	zerolog.LevelWriter
	level atomic.Int32
	area  string
}

// WriteLevel implements zerolog.LevelWriter.
func (o *output) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	if level < zerolog.Level(o.level.Load()) {
		return len(line), nil
	}
	return o.LevelWriter.WriteLevel(level, line)
}

// timeFormat is the time format of text output.
const timeFormat = "2006-01-02 15:04:05.000"

// New makes a Book. It sets the precision of the time for all loggers of the process.
func New(levels Levels, outputs ...Output) *Book {
	zerolog.TimeFieldFormat = zerolog.TimeFormatUnixMs
	b := &Book{areas: map[string]*area{rest: {}}, out: map[string]zerolog.Logger{}}
	for _, name := range Areas {
		b.areas[name] = &area{}
	}
	writers := map[string][]io.Writer{"": nil}
	for _, o := range outputs {
		w := o.Writer
		if !o.JSON {
			w = Text(w)
		}
		out := &output{LevelWriter: zerolog.MultiLevelWriter(zerolog.SyncWriter(w)), area: o.Area}
		out.level.Store(int32(o.Level))
		b.outputs = append(b.outputs, out)
		writers[o.Area] = append(writers[o.Area], out)
	}
	for name, list := range writers {
		b.out[name] = zerolog.New(zerolog.MultiLevelWriter(list...)).With().Timestamp().Logger()
	}
	b.SetLevels(levels)
	return b
}

// Area returns the logger of an area.
func (b *Book) Area(name string) zerolog.Logger {
	out, own := b.out[name]
	if !own {
		out = b.out[""]
	}
	return out.Hook(cmp.Or(b.areas[name], b.areas[rest]))
}

// SetLevels sets the levels of all areas.
func (b *Book) SetLevels(levels Levels) {
	for name, a := range b.areas {
		level, ok := levels[name]
		if !ok {
			level = levels[rest]
		}
		a.level.Store(int32(level))
	}
}

// SetLevel sets the level of one area, or of all with "default". Outputs with a higher level are lowered to it.
func (b *Book) SetLevel(name string, level zerolog.Level) error {
	if name != rest && b.areas[name] == nil {
		return fmt.Errorf("the log has no area %q", name)
	}
	for area, a := range b.areas {
		if name == rest || area == name {
			a.level.Store(int32(level))
		}
	}
	for _, o := range b.outputs {
		o.level.Store(min(o.level.Load(), int32(level)))
	}
	return nil
}

// SetOutput sets the minimum level of the i-th output.
func (b *Book) SetOutput(i int, level zerolog.Level) { b.outputs[i].level.Store(int32(level)) }

// Write writes a line that is already a JSON object, without a level, to the outputs of the default area. It is shown as info, and bypasses the level filters.
func (b *Book) Write(line []byte) (int, error) {
	leveled := append([]byte(`{"level":"info",`), bytes.TrimPrefix(line, []byte("{"))...)
	for _, o := range b.outputs {
		if o.area != "" {
			continue
		}
		if _, err := o.LevelWriter.Write(leveled); err != nil {
			return 0, err
		}
	}
	return len(line), nil
}

// Level parses a level name.
func Level(name string) (zerolog.Level, error) {
	level, err := zerolog.ParseLevel(name)
	if err != nil || name == "" {
		return zerolog.InfoLevel, fmt.Errorf("there is no log level %q", name)
	}
	return level, nil
}
