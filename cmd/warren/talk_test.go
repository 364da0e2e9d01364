package main

import (
	"os/exec"
	"strings"
	"testing"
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
