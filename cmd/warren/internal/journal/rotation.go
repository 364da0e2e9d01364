package journal

import (
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/store"
)

// rotation moves a log file aside when it is large or old enough. The files that are kept are called as RabbitMQ's: NAME.0 is the newest,
// and compressed ones end in .gz. owner: the file's writer
type rotation struct {
	size     int64     // bytes; 0: any
	schedule *schedule // nil: none
	count    int       // of files that are kept
	compress bool

	checked     time.Time // before the last line; zero: none was written yet
	compressing sync.WaitGroup
}

// readRotation returns the rotation of a file, such as log.file; nil if there is none. An invalid date is reported and left out, as in RabbitMQ.
func readRotation(v *settings.Values, file string) (*rotation, error) {
	prefix := file + ".rotation."
	at, err := parseSchedule(v.Text(prefix + "date"))
	if err != nil {
		err = fmt.Errorf("%sdate: %w", prefix, err)
	}
	if at == nil && v.Number(prefix+"size") == 0 {
		return nil, err
	}
	return &rotation{size: v.Number(prefix + "size"), schedule: at, count: v.Int(prefix + "count"), compress: v.Boolean(prefix + "compress")}, err
}

// isDue reports whether a file is to be rotated before the next line. The file's own time counts only for the lines of an earlier process:
// the file system's clock may be behind, and the moment would then come again and again.
func (r *rotation) isDue(file fs.FileInfo, now time.Time) bool {
	since := cmp.Or(r.checked, file.ModTime())
	r.checked = now
	if !file.Mode().IsRegular() || file.Size() == 0 {
		return false
	}
	return r.size > 0 && file.Size() >= r.size || r.schedule != nil && r.schedule.strikes(since, now)
}

// rotate moves a file aside, and removes the oldest.
func (r *rotation) rotate(name string) error {
	if r.count == 0 {
		return os.Remove(name)
	}
	r.compressing.Wait()
	kept := func(n int) string { return name + "." + strconv.Itoa(n) }
	last := 0 // the first free number, or else the oldest file's
	for last < r.count-1 && (mayExist(kept(last)) || mayExist(kept(last)+".gz")) {
		last++
	}
	for _, suffix := range []string{"", ".gz"} { // any of them may be absent
		_ = os.Remove(kept(last) + suffix)
		for n := last; n > 0; n-- {
			if err := os.Rename(kept(n-1)+suffix, kept(n)+suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err // the next file would replace it
			}
		}
	}
	if err := os.Rename(name, kept(0)); err != nil {
		return err
	}
	if r.compress {
		r.compressing.Go(func() { compress(kept(0)) })
	}
	return nil
}

func mayExist(name string) bool {
	_, err := os.Lstat(name)
	return !errors.Is(err, os.ErrNotExist)
}

// compress replaces a file by a compressed one. If that fails, the file stays as it is.
func compress(name string) {
	if err := writeCompressed(name+".gz", name); err != nil {
		fmt.Fprintln(os.Stderr, "warren: a rotated log file stays uncompressed:", err)
		name += ".gz"
	}
	_ = os.Remove(name) // at worst both stay
}

// writeCompressed returns when the copy is on the disk, so that the original can go.
func writeCompressed(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, fileMode) //nolint:gosec // the group may read logs
	if err != nil {
		return err
	}
	packer := gzip.NewWriter(out)
	_, err = io.Copy(packer, in)
	return errors.Join(err, packer.Close(), out.Sync(), out.Close(), store.SyncDir(filepath.Dir(to)))
}

// schedule is a recurring moment in local time. A field that is anyValue does not restrict it.
type schedule struct{ weekday, day, hour, minute int }

const (
	anyValue = -1
	lastDay  = 32
)

// scheduleForm is newsyslog's notation: a day of the week or of the month, an hour of the day, a minute of the hour.
var scheduleForm = regexp.MustCompile(`^\$(?:W([0-6])|M(0?[1-9]|[12]\d|3[01]|[Ll]))?(?:D([01]?\d|2[0-3]))?(?:H([0-5]?\d))?$`)

// parseSchedule returns nil for an empty text.
func parseSchedule(text string) (*schedule, error) {
	if text = strings.Trim(text, `"`); text == "" {
		return nil, nil
	}
	parts := scheduleForm.FindStringSubmatch(text)
	if parts == nil || text == "$" {
		return nil, fmt.Errorf("%q is no moment such as $D0, $W0D23 or $M1, and is left out", text)
	}
	number := func(text string, absent int) int {
		if n, err := strconv.Atoi(text); err == nil {
			return n
		}
		return absent
	}
	s := &schedule{weekday: number(parts[1], anyValue), day: number(parts[2], anyValue), hour: number(parts[3], anyValue), minute: number(parts[4], 0)}
	if strings.EqualFold(parts[2], "L") {
		s.day = lastDay
	}
	if s.weekday != anyValue || s.day != anyValue {
		s.hour = max(s.hour, 0)
	}
	return s, nil
}

// strikes reports whether the moment comes after since, and no later than now.
func (s *schedule) strikes(since, now time.Time) bool {
	fits := func(wanted, value int) bool { return wanted == anyValue || wanted == value }
	since = since.In(now.Location())
	for t := since.Truncate(time.Minute).Add(time.Duration(s.minute-since.Minute()) * time.Minute); !t.After(now); t = t.Add(time.Hour) {
		day := fits(s.day, t.Day()) || s.day == lastDay && t.AddDate(0, 0, 1).Day() == 1
		if t.After(since) && day && fits(s.weekday, int(t.Weekday())) && fits(s.hour, t.Hour()) {
			return true
		}
	}
	return false
}
