package store

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/values"
)

// ErrDamaged is returned, wrapped, for stored bytes that differ from what was written. The text names the file and the position.
var ErrDamaged = errors.New("the stored bytes are damaged")

// Explain wraps an error of Pebble's: corruption becomes ErrDamaged, with the file and the position. So does EIO, since the bytes that the
// disk cannot read are lost. A write that fails with EIO has already ended the process.
func Explain(err error) error {
	if err == nil || errors.Is(err, ErrDamaged) {
		return err
	}
	if errors.Is(err, syscall.EIO) || errors.Is(err, values.ErrUnreadable) {
		return fmt.Errorf("%w: %s", ErrDamaged, oneLine(err))
	}
	if !pebble.IsCorruptionError(err) {
		return err
	}
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return fmt.Errorf("%w: file %s: %s", ErrDamaged, info.Path, oneLine(info.Details))
	}
	return fmt.Errorf("%w: %s", ErrDamaged, oneLine(err))
}

// Inaccessible reports whether an error says nothing about the stored bytes, such as a lack of permission, memory or file descriptors.
func Inaccessible(err error) bool { return maybeTransient(err) && !errors.Is(Explain(err), ErrDamaged) }

// oneLine returns the first line of an error's text. Pebble names blocks by offset/length.
func oneLine(err error) string {
	text, _, _ := strings.Cut(err.Error(), "\n")
	return text
}

// dedupLog logs each text once, because the same damage is met repeatedly.
type dedupLog struct {
	log func(format string, args ...any)

	mu   sync.Mutex
	seen map[string]bool
}

// reportsMax bounds the number of remembered texts. When it is reached they are forgotten, and may be logged again.
const reportsMax = 1000

func (r *dedupLog) say(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.mu.Lock()
	again := r.seen[text]
	if r.seen == nil || len(r.seen) >= reportsMax {
		r.seen = map[string]bool{}
	}
	r.seen[text] = true
	r.mu.Unlock()
	if !again {
		r.log("%s", text)
	}
}
