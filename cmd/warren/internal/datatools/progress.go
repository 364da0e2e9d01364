package datatools

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/mattn/go-isatty"
)

// progress is a progress line on a terminal. Elsewhere it prints nothing.
type progress struct {
	terminal bool
	size     int64 // the total, 0 if it is not known
	last     time.Time
	shown    bool
}

// progressEvery is how often the line is redrawn.
const progressEvery = 200 * time.Millisecond

func newProgress(size int64) *progress {
	return &progress{size: size, terminal: isatty.IsTerminal(os.Stderr.Fd())}
}

func (p *progress) say(format string, args ...any) {
	if !p.terminal || time.Since(p.last) < progressEvery {
		return
	}
	p.last, p.shown = time.Now(), true
	fmt.Fprintf(os.Stderr, "\r\x1b[K"+format, args...)
}

// tell shows the progress of a backup.
func (p *progress) tell(bytes int64, group, groups int) {
	of := ""
	if p.size > 0 {
		of = " of " + megabytes(p.size)
	}
	p.say("%s%s, group %d of %d", megabytes(bytes), of, group, groups)
}

func (p *progress) end() {
	if p.shown {
		fmt.Fprint(os.Stderr, "\r\x1b[K")
	}
}

// progressWriter passes writes through, and shows how many bytes were written.
type progressWriter struct {
	io.Writer
	shown *progress
	bytes int64
}

// Write implements io.Writer.
func (t *progressWriter) Write(b []byte) (int, error) {
	t.bytes += int64(len(b))
	t.shown.say("%s written", megabytes(t.bytes))
	return t.Writer.Write(b)
}
