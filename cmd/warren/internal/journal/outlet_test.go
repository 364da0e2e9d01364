package journal

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

// flawed is an output that blocks until open is closed, and fails while it has an error.
type flawed struct {
	open chan struct{}
	err  error
	room int // bytes that it takes in spite of err
	got  strings.Builder
}

func (f *flawed) Write(line []byte) (int, error) {
	if <-f.open; f.err != nil {
		n, _ := f.got.Write(line[:f.room])
		f.room = 0
		return n, f.err
	}
	return f.got.Write(line)
}

func newFlawed() (f *flawed, o *outlet, failures *int) {
	f, failures = &flawed{open: make(chan struct{})}, new(int)
	o = &outlet{to: f, failed: func(error) { *failures++ }}
	o.lost = func(lines int) { fmt.Fprintf(o, "%d lost", lines) }
	return f, o, failures
}

// TestAnOutputThatBlocks gets what has waited for it when it goes on, in order, and how much is missing.
func TestAnOutputThatBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, o, _ := newFlawed()
		long := strings.Repeat("x", waitingMax)
		for _, line := range []string{"a", "b", long, "c", "d"} {
			io.WriteString(o, line)
		}
		o.flush()
		close(f.open)
		synctest.Wait()
		io.WriteString(o, ", e")
		if got := strings.Replace(f.got.String(), long, " long ", 1); got != "ab long 2 lost, e" {
			t.Errorf("%.100s", got)
		}
	})
}

// TestAnOutputThatFails is told of once, and hears how much is missing when it works again.
func TestAnOutputThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, o, failures := newFlawed()
		close(f.open)
		f.err = syscall.ENOSPC
		for range 3 {
			io.WriteString(o, "a")
		}
		f.err = nil
		io.WriteString(o, "b, ")
		synctest.Wait()
		if got := f.got.String(); got != "b, 3 lost" || *failures != 1 {
			t.Errorf("%s, after %d failures", got, *failures)
		}
	})
}

// TestALineThatIsCutShortSpoilsNoOther: a disk fills in the middle of a line.
func TestALineThatIsCutShortSpoilsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, o, _ := newFlawed()
		close(f.open)
		f.err, f.room = syscall.ENOSPC, 2
		io.WriteString(o, "one\n")
		io.WriteString(o, "two\n")
		f.err = nil
		io.WriteString(o, "three\n")
		synctest.Wait()
		if got := f.got.String(); got != "on\nthree\n2 lost" {
			t.Errorf("%q", got)
		}
	})
}
