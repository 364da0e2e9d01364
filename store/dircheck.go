package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/values"
)

// ErrForeign is returned, wrapped, for a directory with the data of another program.
var ErrForeign = errors.New("this is not Warren's data")

const optionsPrefix = "OPTIONS-"

// Names of Pebble's markers. A marker is an empty file whose name ends in its value: marker.manifest.000002.MANIFEST-000014.
const (
	manifestMarker = "manifest"
	formatMarker   = "format-version"
)

// checkFiles checks the files of a directory before anything in it is created, changed or removed. If Pebble finds no manifest marker, it
// creates a new database and removes the existing tables and logs. So a directory with such files and no marker is rejected, as is one with
// RabbitMQ's data.
func checkFiles(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("looking at the data directory %s: %w", dir, err)
	}
	slices.Sort(names)
	manifest, err := atomicfs.ReadMarker(fs, dir, manifestMarker)
	if maybeTransient(err) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %s: a file whose name begins with %q has a name that nobody gave it: %w", ErrDamaged, dir, markerPrefix, err)
	}
	if manifest == "" {
		return unmarked(fs, dir, names)
	}
	path := fs.PathJoin(dir, manifest)
	info, err := fs.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("%w: the file %s is missing, which says what all others are; %s", ErrDamaged, path, recoveryAdvice)
	case err != nil:
		return err
	case info.Size() == 0:
		return fmt.Errorf("%w: the file %s is empty, which says what all others are; %s", ErrDamaged, path, recoveryAdvice)
	}
	return checkFormat(fs, dir, names)
}

// checkFilesAndOptions is checkFiles for a directory that is opened without Options.Salvage.
func checkFilesAndOptions(fs vfs.FS, dir string) error {
	if err := checkFiles(fs, dir); err != nil {
		return err
	}
	return checkOptions(fs, dir)
}

// newestOptions returns the name and the number of the options file that Pebble has written at the last start; "" and 0 if there is none.
func newestOptions(fs vfs.FS, dir string) (newest string, highest uint64, err error) {
	names, err := fs.List(dir)
	for _, name := range names {
		digits, is := strings.CutPrefix(name, optionsPrefix)
		if number, err := strconv.ParseUint(digits, 10, 64); is && err == nil && number > highest {
			newest, highest = name, number
		}
	}
	return newest, highest, err
}

// checkOptions parses Pebble's newest options file. Pebble does not open a directory in which that file is damaged.
func checkOptions(fs vfs.FS, dir string) error {
	newest, _, err := newestOptions(fs, dir)
	if err != nil || newest == "" {
		return err
	}
	path := fs.PathJoin(dir, newest)
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := new(pebble.Options).Parse(string(data), &pebble.ParseHooks{SkipUnknown: func(string, string) bool { return true }}); err != nil {
		return fmt.Errorf("%w: the file %s is not whole: %s; remove it, nothing else is in it than how the database was set", ErrDamaged, path, oneLine(err))
	}
	return nil
}

// checkFormat rejects a directory whose Pebble format is newer than this program writes, or cannot be determined.
func checkFormat(fs vfs.FS, dir string, names []string) error {
	value, err := atomicfs.ReadMarker(fs, dir, formatMarker)
	if err != nil {
		return err
	}
	if value == "" {
		if firstDataFile(names) == "" { // a crash came before the marker
			return nil
		}
		return fmt.Errorf("%w: %s has no file marker.%s.*, which says in which format %s is; put it back, or make an empty one called %s",
			ErrDamaged, dir, formatMarker, firstDataFile(names), markerName(formatMarker, formatVersion.String()))
	}
	version, err := strconv.ParseUint(value, 10, 64)
	if err != nil {
		return fmt.Errorf("%w: %s: the format of the database is %q", ErrDamaged, dir, value)
	}
	if version > uint64(formatVersion) {
		return fmt.Errorf("the data directory %s has a database in format %d, which a newer Warren has written; this one knows formats up to %d",
			dir, version, formatVersion)
	}
	return nil
}

// markFormat writes the format marker of a database that is about to be created. Without a marker Pebble begins with its oldest format and
// upgrades through all others, with two syncs for each.
func markFormat(fs vfs.FS, dir string) error {
	manifest, err := atomicfs.ReadMarker(fs, dir, manifestMarker)
	if err != nil || manifest != "" {
		return err
	}
	marker, value, err := atomicfs.LocateMarker(fs, dir, formatMarker)
	if err != nil {
		return err
	}
	if value == "" {
		err = marker.Move(formatVersion.String())
	}
	return errors.Join(err, marker.Close())
}

// recoveryAdvice is the advice for a directory that has lost an irreplaceable file.
const recoveryAdvice = "put it back, or start with a backup; to begin with nothing, move everything out of the directory"

func markerName(marker, value string) string { return markerPrefix + marker + ".000001." + value }

// firstDataFile returns the name of a table, a blob file or a file of the value log; "" if there is none.
func firstDataFile(names []string) string {
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, blobEnding) || values.Name.MatchString(name) {
			return name
		}
	}
	return ""
}

// unmarked checks a directory without a manifest marker. It returns nil for a new one, and an error for one that must not be touched.
func unmarked(fs vfs.FS, dir string, names []string) error {
	switch found, err := rabbitMQ(fs, dir, 2); {
	case err != nil:
		return fmt.Errorf("%s may hold the data of RabbitMQ: %w; make that readable, or give data_dir another directory", dir, err)
	case found != "":
		return fmt.Errorf("%w: %s holds the data of RabbitMQ, as %s shows, and is left as it is; give data_dir another directory, and take over definitions "+
			"(rabbitmqctl export_definitions there, load_definitions or import_definitions here) and messages by clients that consume there and publish here", ErrForeign, dir, found)
	}
	if slices.Contains(names, "CURRENT") {
		return fmt.Errorf("%w: %s holds a database of another program, as the file CURRENT shows; give data_dir another directory", ErrForeign, dir)
	}
	found, newest := firstDataFile(names), ""
	for _, name := range names {
		switch {
		case strings.HasPrefix(name, "MANIFEST-"):
			if len(name) >= len(newest) { // names are sorted, but numbers outgrow their six digits
				newest = name
			}
		case found == "" && (strings.HasSuffix(name, ".log") && ownName.MatchString(name) || strings.HasPrefix(name, optionsPrefix) || name == keys.SyncedFile):
			found = name
		}
	}
	if found == "" { // a crash during creation leaves only a manifest
		return nil
	}
	if newest == "" {
		return fmt.Errorf("%w: %s has the file %s, and none that is called MANIFEST-*, which says what all others are; %s", ErrDamaged, dir, found, recoveryAdvice)
	}
	return fmt.Errorf("%w: %s has the file %s, and none that is called marker.%s.*, which says what all others are; put it back, or make an empty one called %s",
		ErrDamaged, dir, found, manifestMarker, markerName(manifestMarker, newest))
}

// rabbitFiles are files found in the directory of a RabbitMQ node.
var rabbitFiles = []string{
	"msg_stores", "quorum", "coordination", "schema.DAT", "DECISION_TAB.LOG", "cluster_nodes.config", "nodes_running_at_shutdown", "node-type.txt", "rabbit_serial",
}

// rabbitMQ returns a file that only RabbitMQ creates; "" if there is none. Its nodes have their own directories, such as rabbit@host,
// inside one called mnesia or a configured one.
func rabbitMQ(fs vfs.FS, dir string, depth int) (string, error) {
	names, err := fs.List(dir)
	if maybeTransient(err) && !errors.Is(err, syscall.ENOTDIR) {
		return "", err
	}
	slices.Sort(names)
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		if slices.Contains(rabbitFiles, name) {
			return path, nil
		}
		if depth > 0 && (name == "mnesia" || strings.Index(name, "@") > 0) {
			if found, err := rabbitMQ(fs, path, depth-1); found != "" || err != nil {
				return found, err
			}
		}
	}
	return "", nil
}
