package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestSendAndReceive goes through what somebody types who has no client.
func TestSendAndReceive(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral")
	for _, step := range []struct {
		stdin   string
		args    []string
		code    int
		printed string
		told    string // is in the standard error
	}{
		{"", []string{"receive", "hello"}, 1, "", `there is no queue "hello"`},
		{"", []string{"send", "hello", "Hello from nowhere"}, 0, "1 message in queue \"hello\"\n", `there was no queue "hello"`},
		{"", []string{"receive", "hello"}, 0, "Hello from nowhere\n", ""},
		{"", []string{"receive", "hello"}, 1, "", "the queue is empty"},
		{"one\r\ntwo\n\n\x1b[2J", []string{"send", "hello"}, 0, "4 messages in queue \"hello\"\n", ""},
		{"", []string{"receive", "hello", "--count", "2"}, 0, "one\ntwo\n", ""},
		{"", []string{"receive", "--follow", "--count=2", "hello"}, 0, "\n\x1b[2J\n", ""},
		{"\xff\xfea\x00\r\x00\n\x00\xfc\x00", []string{"send", "hello"}, 0, "2 messages in queue \"hello\"\n", ""},
		{"", []string{"receive", "hello", "--count", "2"}, 0, "a\nü\n", ""},
		{"", []string{"send", "", "body"}, 1, "", "the name of the queue is empty"},
		{"", []string{"receive", "hello", "--count", "0"}, 1, "", "1 or more"},
		{"", []string{"receive"}, 1, "", "usage: warren receive"},
		{"", []string{"send", "hello", "a", "b"}, 1, "", "usage: warren send"},
	} {
		c := exec.Command(binary, append(step.args, "--url", "amqp://"+p.addr)...)
		var printed, told strings.Builder
		c.Stdin, c.Stdout, c.Stderr = strings.NewReader(step.stdin), &printed, &told
		_ = c.Run() // ProcessState has what there is to know
		if code := c.ProcessState.ExitCode(); code != step.code || printed.String() != step.printed || !strings.Contains(told.String(), step.told) {
			t.Errorf("%q: exit code %d, printed %q, told %q", step.args, code, printed.String(), told.String())
		}
	}
	if q, err := p.channel().QueueDeclarePassive("hello", true, false, false, false, nil); err != nil || q.Messages != 0 {
		t.Errorf("%d messages are left: %v", q.Messages, err)
	}
}

// TestReceiveTouchesNoMoreThanItPrints: a message that is delivered and given back counts towards its limit of deliveries.
func TestReceiveTouchesNoMoreThanItPrints(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral")
	if _, err := p.channel().QueueDeclare("q", true, false, false, false, map[string]any{"x-queue-type": "quorum", "x-delivery-limit": 0}); err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{{"send q", "7 messages in queue \"q\"\n"}, {"receive q --follow --count 3", "1\n2\n3\n"}, {"receive q --count 9", "4\n5\n6\n7\n"}} {
		c := exec.Command(binary, append(strings.Fields(step[0]), "--url", "amqp://"+p.addr)...)
		c.Stdin = strings.NewReader("1\n2\n3\n4\n5\n6\n7\n")
		if printed, err := c.Output(); err != nil || string(printed) != step[1] {
			t.Errorf("%s: printed %q, %v", step[0], printed, err)
		}
	}
}

// TestSendSaysWhatIsInTheQueue when the broker does not take a message: those behind it may be on their way already.
func TestSendSaysWhatIsInTheQueue(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral", "--max-message-size", "100")
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{"x-max-length-bytes": 20, "x-overflow": "reject-publish"}); err != nil {
		t.Fatal(err)
	}
	for size, why := range map[int]string{50: "the queue is full", 200: "406"} {
		c := exec.Command(binary, "send", "q", "--url", "amqp://"+p.addr)
		c.Stdin = strings.NewReader(strings.Repeat("x", size) + "\na\nb\nc\n")
		told, failure := c.CombinedOutput()
		there, err := ch.QueuePurge("q", false)
		if err != nil || failure == nil || !strings.HasPrefix(string(told), fmt.Sprintf("warren: %d ", there)) || !strings.Contains(string(told), why) {
			t.Errorf("%d bytes: %d messages are there, %v; %v: %s", size, there, err, failure, told)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	c := exec.CommandContext(ctx, binary, "send", "q", "--url", "amqp://"+p.addr)
	in, err := c.StdinPipe()
	if err := cmp.Or(err, c.Start()); err != nil {
		t.Fatal(err)
	}
	for slowly := time.Tick(50 * time.Millisecond); err == nil; <-slowly {
		_, err = fmt.Fprintln(in, strings.Repeat("x", 50))
	}
	if err := c.Wait(); ctx.Err() != nil {
		t.Errorf("lines that come slowly are refused, and it goes on: %v", err)
	}
}

// TestAnInterruptedSendSaysWhatIsConfirmed, though it waits for input.
func TestAnInterruptedSendSaysWhatIsConfirmed(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral")
	ch := p.channel()
	var told strings.Builder
	c := exec.CommandContext(t.Context(), binary, "send", "q", "--url", "amqp://"+p.addr)
	c.Stderr = &told
	in, err := c.StdinPipe()
	must(t, cmp.Or(err, c.Start()))
	_, err = fmt.Fprint(in, "a\nb\nhalf a li")
	must(t, err)
	eventually(t, "two have arrived", func() bool {
		q, err := ch.QueueDeclare("q", true, false, false, false, nil)
		return err == nil && q.Messages == 2
	})
	err = cmp.Or(c.Process.Signal(syscall.SIGTERM), c.Wait())
	if c.ProcessState.ExitCode() != 1 || !strings.Contains(told.String(), `2 of 2 messages confirmed for queue "q": interrupted`) {
		t.Errorf("%v: %q", err, &told)
	}
}

// TestReceiveEndsThoughNobodyReadsIt, and leaves the message in its queue.
func TestReceiveEndsThoughNobodyReadsIt(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral")
	send := exec.Command(binary, "send", "q", "--url", "amqp://"+p.addr)
	send.Stdin = strings.NewReader(strings.Repeat("x", 2<<20)) // more than a pipe holds
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	c := exec.CommandContext(ctx, binary, "receive", "q", "--follow", "--url", "amqp://"+p.addr)
	out, err := c.StdoutPipe()
	if err := cmp.Or(err, send.Run(), c.Start()); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
	if err := cmp.Or(c.Process.Signal(syscall.SIGTERM), c.Wait()); c.ProcessState.ExitCode() != 1 {
		t.Errorf("it ends with %v", err)
	}
	ch := p.channel()
	eventually(t, "the message is back", func() bool {
		q, err := ch.QueueDeclarePassive("q", true, false, false, false, nil)
		return err == nil && q.Messages == 1
	})
}

// TestAnInterruptedReceivePrintsWhatIsOnItsWay: given back, it would count against the delivery limit.
func TestAnInterruptedReceivePrintsWhatIsOnItsWay(t *testing.T) {
	const all = 2000
	p := run(t, t.TempDir(), "--metrics-listen", "")
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{"x-queue-type": "quorum", "x-delivery-limit": 0}); err != nil {
		t.Fatal(err)
	}
	for range all - 1 {
		if err := ch.Publish("", "q", false, false, amqp.Publishing{}); err != nil {
			t.Fatal(err)
		}
	}
	publish(t, ch, "q", "last")
	receiver := launch(t, t.TempDir(), "receive", "--url", "amqp://guest:guest@"+p.addr, "q", "--follow")
	eventually(t, "it prints", func() bool { return receiver.stdout.String() != "" })
	receiver.stop()
	q, err := ch.QueueDeclarePassive("q", true, false, false, false, nil)
	if printed := strings.Count(receiver.stdout.String(), "\n"); err != nil || printed+q.Messages != all {
		t.Errorf("of %d messages, %d were printed and %d are left: %v", all, printed, q.Messages, err)
	}
}

// TestNoSignalCostsReceiveAMessage. The signal arrives in the middle of a body, since that is more than a pipe holds.
func TestNoSignalCostsReceiveAMessage(t *testing.T) {
	const all, size = 10, 200_000
	p := run(t, t.TempDir(), "--ephemeral")
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{"x-queue-type": "quorum", "x-delivery-limit": 0}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		before string
		signal syscall.Signal
	}{{"", syscall.SIGINT}, {"", syscall.SIGTERM}, {"", syscall.SIGHUP}, {"trap '' HUP;", syscall.SIGHUP}} {
		for range all {
			publish(t, ch, "q", strings.Repeat("x", size-1))
		}
		cmd := exec.Command("sh", "-c", c.before+`exec "$0" "$@"`, binary, "receive", "q", "--count", fmt.Sprint(all), "--url", "amqp://"+p.addr)
		out, err := cmd.StdoutPipe()
		must(t, cmp.Or(err, cmd.Start()))
		first, err := io.CopyN(io.Discard, out, 1)
		must(t, cmp.Or(err, cmd.Process.Signal(c.signal)))
		rest, err := io.Copy(io.Discard, out)
		must(t, err)
		failure := cmd.Wait()
		left, err := ch.QueuePurge("q", false)
		must(t, err)
		if printed := int(first + rest); printed != (all-left)*size || (failure == nil) != (left == 0) || c.before != "" && left > 0 {
			t.Errorf("%s %v: %d bytes printed, %d messages left: %v", c.before, c.signal, printed, left, failure)
		}
	}
}
