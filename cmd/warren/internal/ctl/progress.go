package ctl

import (
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// progress is a status line that is rewritten in place on a terminal. Without a terminal, nothing is written.
type progress struct {
	to    io.Writer    // nil: no terminal
	width atomic.Int64 // an interrupted command ends the line while its work goes on
}

func (c *call) progress() *progress {
	file, is := c.Stderr.(*os.File)
	if !is || c.quiet {
		return &progress{}
	}
	if info, err := file.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return &progress{}
	}
	return &progress{to: file}
}

func (p *progress) say(format string, args ...any) {
	if p.to == nil {
		return
	}
	line := fmt.Sprintf(format, args...)
	fmt.Fprintf(p.to, "\r%-*s", int(p.width.Swap(int64(len(line)))), line)
}

func (p *progress) end() {
	if width := int(p.width.Load()); width > 0 {
		fmt.Fprintf(p.to, "\r%*s\r", width, "")
	}
}

// duringEvery is how often during updates the status line.
const duringEvery = time.Second

// during runs work, and meanwhile shows the progress that far returns.
func (p *progress) during(work func() error, far func() string) error {
	if p.to == nil {
		return work()
	}
	done := make(chan error, 1)
	go func() { done <- work() }()
	defer p.end()
	for again := time.Tick(duringEvery); ; {
		select {
		case err := <-done:
			return err
		case <-again:
			p.say("%s", far())
		}
	}
}
