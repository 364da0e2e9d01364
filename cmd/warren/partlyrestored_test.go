package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestARestoreThatLacksAWholeGroup names that group's queues, shows as damaged, and serves the other group.
func TestARestoreThatLacksAWholeGroup(t *testing.T) {
	dir := t.TempDir()
	ch := run(t, dir, "--data-dir", "data").channel()
	names := strings.Fields("lost a b c d e f g h i j k l m n o p q r s t u v w x y z") // enough for both groups to get some
	for _, name := range names {
		if _, err := ch.QueueDeclare(name, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		publish(t, ch, name, "body of "+name)
	}
	file, copied := filepath.Join(dir, "backup"), filepath.Join(dir, "copy")
	command(t, "backup", "--data-dir", filepath.Join(dir, "data"), file)
	whole, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, bytes.Replace(whole, []byte("body of lost"), []byte("bOdy of lost"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if r := launch(t, dir, "restore", "--partly", file, copied); r.ends() != 1 || !strings.Contains(r.stderr.String(), "it has the queues") {
		t.Errorf("the restore said: %s", r.stderr.String())
	}
	if said, code := verify(t, copied); code != 1 {
		t.Errorf("exit code %d: %s", code, said)
	}
	p := run(t, dir, "--data-dir", copied)
	serves := func(name string) bool {
		_, got, err := p.channel().Get(name, true)
		return got && err == nil
	}
	if !slices.ContainsFunc(names, serves) {
		t.Error("no queue has its message")
	}
}
