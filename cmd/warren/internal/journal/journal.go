// Package journal owns the outputs of the log and the audit log of the process. Open opens what the settings name; Journal.Reopen reopens
// the files after rotation; Journal.Reload applies new levels. An output that blocks or fails loses lines, and does not block the broker.
package journal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/settings"
)

// Journal is the log and the audit log, and their outputs.
type Journal struct {
	*logs.Book
	Audit   *audit.Log
	files   []*logFile
	syslog  *syslogServer // nil: there is none
	outlets []*outlet
	Names   []string // where the log goes, as RabbitMQ names it
	outputs []string // the settings with the level of each output
}

// Open opens the outputs that the settings name.
func Open(v *settings.Values) (*Journal, error) {
	j := &Journal{}
	var outputs []logs.Output
	add := func(w io.Writer, key string) {
		j.outputs = append(j.outputs, key+".level")
		outputs = append(outputs, logs.Output{Writer: w, JSON: v.Text(key+".formatter") == "json"})
	}
	var ignored error
	if v.Boolean("log.console") || v.Boolean("log.journald") {
		add(j.outlet(os.Stdout, "<stdout>"), "log.console")
		j.Names = append(j.Names, "<stdout>")
	}
	if v.Boolean("log.syslog") {
		output, err := j.openSyslog(v)
		if err != nil {
			return nil, err
		}
		outputs = append(outputs, output)
	}
	if name := fileName(v); name != "" {
		switch file, err := j.open(v, name); {
		case err == nil:
			file.rotation, ignored = readRotation(v)
			add(j.outlet(file, file.name), "log.file")
			j.Names = append(j.Names, file.name)
		case v.Said("log.file"):
			return nil, err
		default: // nobody has asked for this file by name
			fmt.Fprintln(os.Stderr, "warren:", err)
		}
	}
	j.Book = logs.New(nil, outputs...)
	if err := j.openAudit(v); err != nil {
		return nil, err
	}
	err := j.Reload(v)
	logger := j.Area("default")
	if ignored != nil {
		logger.Warn().Msg(ignored.Error())
	}
	return j, err
}

// openSyslog returns the output for a syslog server.
func (j *Journal) openSyslog(v *settings.Values) (logs.Output, error) {
	format, err := newSyslogFormat(v)
	if err == nil {
		j.syslog, err = newSyslogServer(v)
	}
	if err != nil {
		return logs.Output{}, err
	}
	name := "syslog:" + j.syslog.host
	format.to = j.outlet(j.syslog, name)
	j.Names, j.outputs = append(j.Names, name), append(j.outputs, "log.syslog.level")
	return logs.Output{Writer: format, JSON: true}, nil
}

// openAudit opens the audit log. The outlet of the log file, if there is one, must be the last so far.
func (j *Journal) openAudit(v *settings.Values) error {
	switch name := v.Text("log.audit"); {
	case name == "":
	case name == "-":
		j.Audit = audit.New(j.Book)
	case len(j.files) > 0 && j.files[0].isAt(pathOf(v, name)): // one writer, which may rotate the file
		j.Audit = audit.New(j.outlets[len(j.outlets)-1])
	default:
		file, err := j.open(v, name)
		if err != nil {
			return err
		}
		j.Audit = audit.New(j.outlet(file, file.name))
	}
	return nil
}

// fileName returns the name of the log file; "" if there is none. As in RabbitMQ, a directory for logs is enough to get one, unless the
// settings ask for the console or syslog, and say nothing of a file.
func fileName(v *settings.Values) string {
	switch name := v.Text("log.file"); {
	case name == "false" || name == "-" || name == "none":
		return ""
	case v.Said("log.file") || v.Text("log.dir") == "":
		return name
	}
	wanted := slices.ContainsFunc(v.All(), func(s settings.Value) bool { return strings.HasPrefix(s.Key, "log.file.") && v.Said(s.Key) })
	if !wanted && (v.Said("log.console") && v.Boolean("log.console") || v.Boolean("log.syslog")) {
		return ""
	}
	return v.Text("node_name") + ".log"
}

// outlet wraps an output. Its failure is reported on standard error, and the lines that it missed in the log.
func (j *Journal) outlet(to io.Writer, name string) *outlet {
	o := &outlet{to: to}
	o.failed = func(err error) { fmt.Fprintln(os.Stderr, "warren: lines of the log are lost:", err) }
	o.lost = func(lines int) {
		logger := j.Area("default")
		logger.Warn().Str("output", name).Int("lines", lines).Msg("lines of the log were lost: their output did not take them")
	}
	j.outlets = append(j.outlets, o)
	return o
}

// pathOf returns where a log file of a name is.
func pathOf(v *settings.Values, name string) string {
	if dir := v.Text("log.dir"); dir != "" && !filepath.IsAbs(name) {
		return filepath.Join(dir, name)
	}
	return name
}

func (j *Journal) open(v *settings.Values, name string) (*logFile, error) {
	file := &logFile{name: pathOf(v, name)}
	late := time.AfterFunc(time.Second, func() {
		fmt.Fprintf(os.Stderr, "warren: the start waits for the log file %s to open; a named pipe needs a reader\n", file.name)
	})
	defer late.Stop()
	if err := file.reopen(); err != nil {
		return nil, err
	}
	j.files = append(j.files, file)
	return file, nil
}

// Reload sets all levels from the settings. The areas' levels decide, and an output may filter further. A level that is set for an output
// also applies to the areas that have none of their own.
func (j *Journal) Reload(v *settings.Values) error {
	levels := logs.Levels{}
	for i, key := range j.outputs {
		level := zerolog.TraceLevel
		if name := v.Level(key); name != "" {
			var err error
			if level, err = logs.Level(name); err != nil {
				return err
			}
			if least, ok := levels["default"]; !ok || level < least {
				levels["default"] = level
			}
		}
		j.SetOutput(i, level)
	}
	if _, said := levels["default"]; said { // set for one output: the others keep the default
		for i, key := range j.outputs {
			if v.Text(key) == "" {
				j.SetOutput(i, zerolog.InfoLevel)
				levels["default"] = min(levels["default"], zerolog.InfoLevel)
			}
		}
	} else {
		levels["default"] = zerolog.InfoLevel
	}
	for _, area := range append([]string{"default"}, logs.Areas...) {
		name := v.Level("log." + area + ".level")
		if name == "" {
			continue
		}
		level, err := logs.Level(name)
		if err != nil {
			return err
		}
		levels[area] = level
	}
	j.SetLevels(levels)
	return nil
}

// Reopen reopens the files, in case they were moved away.
func (j *Journal) Reopen() (err error) {
	for _, f := range j.files {
		err = errors.Join(err, f.reopen())
	}
	return err
}

// Close closes the outputs.
func (j *Journal) Close() (err error) {
	for _, o := range j.outlets {
		o.flush()
	}
	if j.syslog != nil {
		j.syslog.Close()
	}
	for _, f := range j.files {
		err = errors.Join(err, f.file.Load().Close())
	}
	return err
}

// logFile is a file that lines are appended to. It may be a pipe without a reader: reopen waits neither for a write nor for a reader.
type logFile struct {
	name     string
	file     atomic.Pointer[os.File]
	rotation *rotation // nil: none
	stuck    bool      // the last rotation has failed. owner: Write
}

const fileMode = 0o640

// reopen opens or reopens the file by its name. If that fails, the previous file stays in use.
func (f *logFile) reopen() error {
	var file *os.File
	flags := os.O_APPEND | os.O_CREATE | os.O_WRONLY
	if f.file.Load() != nil {
		flags |= syscall.O_NONBLOCK
	}
	err := os.MkdirAll(filepath.Dir(f.name), 0o750)
	if err == nil {
		file, err = os.OpenFile(f.name, flags, fileMode)
	}
	if err != nil {
		return fmt.Errorf("the log file %s (log.file, log.audit, log.dir): %w", f.name, err)
	}
	if before := f.file.Swap(file); before != nil {
		return before.Close()
	}
	return nil
}

// Write implements io.Writer. If the file is replaced during a write, the rest goes to the new one.
func (f *logFile) Write(line []byte) (written int, err error) {
	if f.rotation != nil {
		f.rotateIfDue()
	}
	for {
		file := f.file.Load()
		n, err := file.Write(line[written:])
		if written += n; !errors.Is(err, os.ErrClosed) || f.file.Load() == file {
			return written, err
		}
	}
}

// isAt reports whether a path names the file that is open.
func (f *logFile) isAt(path string) bool {
	open, unknown := f.file.Load().Stat()
	named, err := os.Stat(path)
	return unknown == nil && err == nil && os.SameFile(open, named)
}

// rotateIfDue rotates the file. While that fails, lines go to the file that is open.
func (f *logFile) rotateIfDue() {
	open, err := f.file.Load().Stat()
	if err != nil || !f.rotation.isDue(open, time.Now()) {
		return
	}
	if _, err := os.Readlink(f.name); err == nil { // such as /dev/stdout
		return
	}
	if f.isAt(f.name) { // otherwise it has been moved aside already
		err = f.rotation.rotate(f.name)
	}
	if err == nil {
		err = f.reopen()
	}
	if err != nil && !f.stuck {
		fmt.Fprintln(os.Stderr, "warren: the log file cannot be rotated:", err)
	}
	f.stuck = err != nil
}

// SetNamedLevel changes the level of an area, by the names that settings have.
func (j *Journal) SetNamedLevel(area, name string) error {
	level, err := logs.Level(settings.LevelName(name))
	if err != nil {
		return fmt.Errorf("there is no log level %q; there are debug, info, warning, error and none", name)
	}
	return j.SetLevel(area, level)
}
