//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sys/unix"
)

// runInto starts a broker whose log goes into a pipe that nobody reads, and gives the other end. redirect is more for the shell.
func runInto(t *testing.T, dir, redirect string) (*process, *os.File) {
	t.Helper()
	pipe, ready := filepath.Join(dir, "pipe"), filepath.Join(dir, "ready")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	p := launchCommand(t, dir, []string{
		"sh", "-c", `exec "$0" "$@" > pipe ` + redirect, binary,
		"--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--data-dir", "data", "--ready-file", ready,
	})
	watch := time.AfterFunc(patience, p.kill) // clients would wait for ever
	t.Cleanup(func() { watch.Stop() })
	reader, err := os.Open(pipe)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { reader.Close() })
	if _, err := unix.FcntlInt(reader.Fd(), unix.F_SETPIPE_SZ, 4096); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the broker is ready", func() bool {
		text, err := os.ReadFile(ready)
		p.addr = strings.TrimSpace(strings.TrimPrefix(string(text), "AMQP="))
		return err == nil
	})
	return p, reader
}

// visit connects often enough to fill a pipe with what the log says of it.
func (p *process) visit() {
	p.t.Helper()
	for range 40 {
		p.dial().Close()
	}
}

// isConfirmed tells whether a message for a durable queue is confirmed.
func isConfirmed(t *testing.T, ch *amqp.Channel) bool {
	t.Helper()
	c, err := ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{Body: []byte("x"), DeliveryMode: amqp.Persistent})
	return err == nil && c.Wait()
}

// confirming gives a channel on which a message has been confirmed.
func (p *process) confirming() *amqp.Channel {
	p.t.Helper()
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil || ch.Confirm(false) != nil || !isConfirmed(p.t, ch) {
		p.t.Fatalf("nothing is confirmed: %v; the broker said %s", err, p.stderr.String())
	}
	return ch
}

// TestALogWhoseReaderHasGone ends no broker, which says so once.
func TestALogWhoseReaderHasGone(t *testing.T) {
	p, reader := runInto(t, t.TempDir(), "")
	reader.Close()
	p.visit()
	p.confirming()
	p.stop()
	if said := p.stderr.String(); strings.Count(said, "\n") != 1 || !strings.Contains(said, "broken pipe") {
		t.Errorf("stderr has %s", said)
	}
}

// TestALogThatNobodyReads keeps nobody from connecting, nor the broker from stopping.
func TestALogThatNobodyReads(t *testing.T) {
	p, _ := runInto(t, t.TempDir(), "2>&1")
	p.visit()
	p.confirming()
	p.stop()
}

// TestABrokerThatCannotGoOnEnds though it cannot say why.
func TestABrokerThatCannotGoOnEnds(t *testing.T) {
	dir := t.TempDir()
	p, _ := runInto(t, dir, "2>&1")
	ch := p.confirming()
	p.visit()
	if err := unix.Prlimit(p.cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.Publish("", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent}); err != nil {
		t.Fatal(err)
	}
	if code := p.ends(); code != 1 {
		t.Errorf("exit code %d", code)
	}
}

// TestADataDirectoryThatIsTakenAway: what is written to its open files would be found by no start.
func TestADataDirectoryThatIsTakenAway(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, "--data-dir", "data", "--metrics-listen", "")
	ch := p.confirming()
	if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
		t.Fatal(err)
	}
	if isConfirmed(t, ch) {
		t.Fatal("a message is confirmed")
	}
	if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, "was removed, moved or replaced") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestAStartThatWaitsForTheReaderOfItsLogCanBeStopped(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pipe := filepath.Join(dir, "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	p := launch(t, dir, "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--data-dir", "data", "--log-audit", pipe)
	eventually(t, "it says what it waits for", func() bool { return strings.Contains(p.stderr.String(), "needs a reader") })
	must(t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.ends()
}
