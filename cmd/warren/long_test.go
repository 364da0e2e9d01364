package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// longBody is long enough for the value log, also on a disk with slow syncs.
const longBody = 3 << 20

// publishLong starts a broker in dir/data, and publishes more than one file of the value log holds, with a short message behind each long one.
func publishLong(t *testing.T, dir string) (p *process, bodies []string) {
	t.Helper()
	p = run(t, dir, "--data-dir", "data")
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for letter := range strings.SplitSeq("abcdefg", "") {
		bodies = append(bodies, strings.Repeat(letter, longBody), letter)
		publish(t, ch, "q", bodies[len(bodies)-2])
		publish(t, ch, "q", letter)
	}
	return p, bodies
}

// TestLongMessagesAreInEveryCopy: a backup, a copy of the directory, an export, and the directory that a kill has left.
func TestLongMessagesAreInEveryCopy(t *testing.T) {
	dir := t.TempDir()
	p, bodies := publishLong(t, dir)
	for _, command := range [][]string{{"store", "backup", "--data-dir", "data", "copy"}, {"backup", "--data-dir", "data", "file"}, {"restore", "file", "restored"}} {
		if c := launch(t, dir, command...); c.ends() != 0 {
			t.Fatalf("%s: %s", command, c.stderr.String())
		}
	}
	p.kill()
	lines, said, code := export(t, filepath.Join(dir, "data"))
	if code != 0 || !slices.EqualFunc(lines, bodies, func(l exported, body string) bool { return string(l.Body) == body }) {
		t.Errorf("export: exit code %d, %d lines: %s", code, len(lines), said)
	}
	for _, name := range []string{"data", "copy", "restored"} {
		p = run(t, dir, "--data-dir", name)
		if got := drain(t, p, "q"); !slices.Equal(got, bodies) {
			t.Errorf("%s has %d of %d messages, or others", name, len(got), len(bodies))
		}
		p.stop()
	}
}

// TestAMissingFileOfLongMessagesIsNamed by verify and by the broker, which serves the other messages. Until then it can be put back.
func TestAMissingFileOfLongMessagesIsNamed(t *testing.T) {
	dir := t.TempDir()
	p, bodies := publishLong(t, dir)
	p.stop()
	data, away := filepath.Join(dir, "data"), filepath.Join(dir, "away")
	file := filepath.Join(data, "000001.values")
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	move(file, away)
	if said, code := verify(t, data); code != 1 || !strings.Contains(said, file) {
		t.Errorf("exit code %d: %s", code, said)
	}
	p = run(t, dir, "--data-dir", data)
	if p.stop(); !strings.Contains(p.stdout.String(), file) {
		t.Errorf("the broker says: %s", p.stdout.String())
	}
	move(away, file)
	if said, code := verify(t, data); code != 0 {
		t.Errorf("with the file: exit code %d: %s", code, said)
	}
	move(file, away)
	p = run(t, dir, "--data-dir", data)
	info, err := os.Stat(away)
	if err != nil {
		t.Fatal(err)
	}
	lost := int(info.Size() / longBody) // a file's size follows from the memory that the broker has
	want := append(strings.Split("abcdefg", "")[:lost], bodies[2*lost:]...)
	var got []string
	for ch := p.channel(); ; {
		m, ok, err := ch.Get("q", true)
		if err != nil {
			t.Fatal(err)
		} else if !ok {
			break
		}
		got = append(got, string(m.Body))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%.3q are left", got)
	}
	p.stop()
}
