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
	"time"

	journald "github.com/coreos/go-systemd/v22/journal"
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
	outputs []string // the settings with the level of each output, up to the files of areas
	ignored []error  // to be logged once the log is open
}

// Open opens the outputs that the settings name.
func Open(v *settings.Values) (*Journal, error) {
	j := &Journal{}
	outputs, err := j.openOutputs(v)
	if err != nil {
		return nil, err
	}
	j.Book = logs.New(nil, append(outputs, j.openAreaFiles(v)...)...)
	if err := j.openAudit(v); err != nil {
		return nil, err
	}
	err = j.Reload(v)
	logger := j.Area("default")
	for _, ignored := range j.ignored {
		logger.Warn().Msg(ignored.Error())
	}
	return j, err
}

// ignore notes a setting that the log does without. err may be nil.
func (j *Journal) ignore(err error) {
	if err != nil {
		j.ignored = append(j.ignored, err)
	}
}

// openOutputs opens the outputs of the areas that have no file of their own.
func (j *Journal) openOutputs(v *settings.Values) (outputs []logs.Output, _ error) {
	if v.Boolean("log.console") || v.Boolean("log.journald") {
		outputs = append(outputs, j.openConsole(v))
	}
	if v.Boolean("log.syslog") {
		output, err := j.openSyslog(v)
		if err != nil {
			return nil, err
		}
		outputs = append(outputs, output)
	}
	if name := fileName(v); name != "" {
		switch file, err := j.open(v, name, "log.file"); {
		case err == nil:
			outputs = append(outputs, j.formatted(v, "log.file", file.outlet, file.name))
		case v.Said("log.file"):
			return nil, err
		default: // nobody has asked for this file by name
			fmt.Fprintln(os.Stderr, "warren:", err)
		}
	}
	return outputs, nil
}

// openConsole returns the output for the standard output, or the standard error.
func (j *Journal) openConsole(v *settings.Values) logs.Output {
	stream, name, isJournald := os.Stdout, "<stdout>", journald.StdoutIsJournalStream
	if v.Text("log.console.stdio") == "stderr" {
		stream, name, isJournald = os.Stderr, "<stderr>", journald.StderrIsJournalStream
	}
	if is, _ := isJournald(); !is { // also if the variable that tells is malformed
		return j.formatted(v, "log.console", j.outlet(stream, name), name)
	}
	f := &journaldFormat{to: j.outlet(stream, name)}
	f.setBody(j.formatted(v, "log.console", &f.line, name))
	return logs.Output{Writer: f, JSON: true}
}

// formatted returns the output that the settings under a key describe, and notes its name and level.
func (j *Journal) formatted(v *settings.Values, key string, to io.Writer, name string) logs.Output {
	j.Names, j.outputs = append(j.Names, name), append(j.outputs, key+".level")
	l, err := readLayout(v, key)
	if j.ignore(err); l == nil {
		return logs.Output{Writer: to, JSON: v.Text(key+".formatter") == "json"}
	}
	l.to = to
	return logs.Output{Writer: l, JSON: true}
}

// openAreaFiles returns an output for each area with a file of its own. If that is the main file, or cannot be opened, the area stays with the others.
func (j *Journal) openAreaFiles(v *settings.Values) (outputs []logs.Output) {
	main := slices.Clone(j.files)
	for _, area := range settings.FileAreas {
		name := v.Text("log." + area + ".file")
		if name == "" || name == "false" {
			continue
		}
		file, err := j.open(v, name, "log."+area)
		if err != nil {
			j.ignore(fmt.Errorf("log.%s.file is left out: %w", area, err))
		} else if !slices.Contains(main, file) {
			outputs = append(outputs, logs.Output{Writer: file.outlet, Area: area})
			if !slices.Contains(j.Names, file.name) {
				j.Names = append(j.Names, file.name)
			}
		}
	}
	return outputs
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

// openAudit opens the audit log.
func (j *Journal) openAudit(v *settings.Values) error {
	switch name := v.Text("log.audit"); name {
	case "":
	case "-":
		j.Audit = audit.New(j.Book)
	default:
		file, err := j.open(v, name, "")
		if err != nil {
			return err
		}
		j.Audit = audit.New(file.outlet)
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

// pathOf returns where a log file of a name is, in full: tools open it from other directories.
func pathOf(v *settings.Values, name string) string {
	if dir := v.Text("log.dir"); dir != "" && !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	if work, err := os.Getwd(); err == nil && !filepath.IsAbs(name) {
		return work + string(filepath.Separator) + name // not cleaned: ".." may follow a link
	}
	return name
}

// open opens a log file, with the rotation of the settings under a key, if one is given. A file that is open already keeps its one
// writer, which may rotate it.
func (j *Journal) open(v *settings.Values, name, key string) (*logFile, error) {
	file := &logFile{name: pathOf(v, name)}
	if at := slices.IndexFunc(j.files, func(f *logFile) bool { return f.isAt(file.name) }); at >= 0 {
		return j.files[at], nil
	}
	late := time.AfterFunc(time.Second, func() {
		fmt.Fprintf(os.Stderr, "warren: the start waits for the log file %s to open; a named pipe needs a reader\n", file.name)
	})
	defer late.Stop()
	if err := file.reopen(); err != nil {
		return nil, err
	}
	if key != "" {
		rotation, err := readRotation(v, key)
		file.rotation = rotation
		j.ignore(err)
	}
	file.outlet = j.outlet(file, file.name)
	file.outlet.cut = file.isCut()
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

// SetNamedLevel changes the level of an area, by the names that settings have.
func (j *Journal) SetNamedLevel(area, name string) error {
	level, err := logs.Level(settings.LevelName(name))
	if err != nil {
		return fmt.Errorf("there is no log level %q; there are debug, info, warning, error and none", name)
	}
	return j.SetLevel(area, level)
}
