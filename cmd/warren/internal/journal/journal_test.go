package journal

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

// piped is a log file that is a named pipe, and its reader.
func piped(t *testing.T) (f *logFile, reader *os.File) {
	t.Helper()
	f = &logFile{name: filepath.Join(t.TempDir(), "pipe")}
	must(t, syscall.Mkfifo(f.name, 0o600))
	reader, err := os.OpenFile(f.name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	must(t, f.reopen())
	return f, reader
}

// TestAReloadDoesNotWaitForAPipeThatIsFull, and the line that waits is not cut.
func TestAReloadDoesNotWaitForAPipeThatIsFull(t *testing.T) {
	f, reader := piped(t)
	defer reader.Close()
	line, written := make([]byte, 4<<20), make(chan error)
	go func() {
		_, err := f.Write(line)
		written <- err
	}()
	_, err := io.CopyN(io.Discard, reader, 1)
	must(t, err)
	must(t, f.reopen())
	_, err = io.CopyN(io.Discard, reader, int64(len(line)-1))
	must(t, err)
	must(t, <-written)
}

// TestAReloadDoesNotWaitForAReader that is gone.
func TestAReloadDoesNotWaitForAReader(t *testing.T) {
	f, reader := piped(t)
	must(t, reader.Close())
	if err := f.reopen(); err == nil {
		t.Error("a pipe without a reader is opened")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestWhichFileTheLogGoesTo.
func TestWhichFileTheLogGoesTo(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "log.file.level=info": "", "log.dir=d": "n@h.log", "log.dir=d log.console=false": "n@h.log", "log.dir=d log.console=true": "",
		"log.dir=d log.console=true log.file.level=info": "n@h.log", "log.dir=d log.file=-": "", "log.dir=d log.file=false": "", "log.file=f": "f",
		"log.dir=d log.syslog=true": "",
	} {
		flags := map[string]string{"node_name": "n@h"}
		for pair := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(pair, "=")
			flags[key] = value
		}
		v, err := settings.Load(settings.Sources{Flags: flags})
		if must(t, err); fileName(v) != want {
			t.Errorf("%s: %q, want %q", text, fileName(v), want)
		}
	}
}
