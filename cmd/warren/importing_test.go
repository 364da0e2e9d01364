package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestImportBringsBackWhatWasExported into another broker that runs, exactly; and lines that an older version has written, as far as they tell.
func TestImportBringsBackWhatWasExported(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, "--data-dir", "data")
	holds := fillKinds(t, p)
	put(t, holds, "", "late", complete(7)) // routed before, and held by nobody
	p.stop()
	lines := launch(t, dir, "store", "export", "data")
	if code := lines.ends(); code != 0 {
		t.Fatal(lines.stderr.String())
	}
	exported, old := filepath.Join(dir, "exported"), filepath.Join(dir, "old")
	if err := os.WriteFile(exported, []byte(lines.stdout.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	r := run(t, dir, "--data-dir", "other")
	if said := refusal(t, "store", "import", "--data-dir", filepath.Join(dir, "other"), exported); !strings.Contains(said, "there is no such queue") {
		t.Error(said)
	}
	restored := r.channel()
	for name, arguments := range kinds {
		if _, err := restored.QueueDeclare(name, true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
	}
	said := command(t, "store", "import", "--data-dir", filepath.Join(dir, "other"), exported)
	if want := fmt.Sprintf("%d messages imported\n", strings.Count(lines.stdout.String(), "\n")); said != want {
		t.Errorf("%q, want %q", said, want)
	}
	original := run(t, dir, "--data-dir", "data").channel()
	for name := range kinds {
		var had, has []amqp.Delivery
		if name == "stream" {
			had, has = readStream(t, original, name, eachHas), readStream(t, restored, name, eachHas)
		} else {
			had, has = all(t, original, name), all(t, restored, name)
		}
		for i := range min(len(had), len(has)) {
			had[i].Redelivered = has[i].Redelivered // what was with a consumer is not again
			delete(had[i].Headers, "x-acquired-count")
			delete(had[i].Headers, "x-delivery-count")
		}
		if len(had) != len(has) {
			t.Errorf("%s had %d messages, and has %d", name, len(had), len(has))
			continue
		}
		for i := range had {
			if !reflect.DeepEqual(had[i], has[i]) {
				t.Errorf("%s, message %d: was\n%+v\nand is\n%+v", name, i, had[i], has[i])
				break
			}
		}
	}
	changed := strings.Replace(strings.SplitAfter(lines.stdout.String(), "\n")[0], `"type":"t"`, `"type":"other"`, 1)
	if err := os.WriteFile(old, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	if said := refusal(t, "store", "import", "--data-dir", filepath.Join(dir, "other"), old); !strings.Contains(said, `remove "record"`) {
		t.Error(said)
	}
	exportedLines := slices.Collect(strings.Lines(lines.stdout.String()))
	untouched := slices.IndexFunc(exportedLines, func(line string) bool { return !strings.Contains(line, "x-death") }) // a dead letter has no expiration
	text := regexp.MustCompile(`"record":"[^"]*",`).ReplaceAllString(exportedLines[untouched], "")
	text = regexp.MustCompile(`"queue":"[^"]*"`).ReplaceAllString(text, `"queue":"late"`)
	if err := os.WriteFile(old, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	command(t, "store", "import", "--data-dir", filepath.Join(dir, "other"), old)
	list := all(t, restored, "late")
	if len(list) != 1 {
		t.Fatalf("%d messages", len(list))
	}
	n, _ := list[0].Headers["number"].(int32)
	want := complete(int(n))
	if d := list[0]; string(d.Body) != string(want.Body) || d.MessageId != want.MessageId || d.Expiration != want.Expiration || d.Headers["s"] != "text" ||
		!reflect.DeepEqual(d.Headers["bytes"], []byte("\xff\x00")) || d.DeliveryMode != 2 || d.Priority != want.Priority {
		t.Errorf("%+v", d)
	}
}

// TestImportMessagesSaysWhereCtrlCHasEndedIt, and, if its node dies, that this is not known.
func TestImportMessagesSaysWhereCtrlCHasEndedIt(t *testing.T) {
	const line, part = `{"vhost":"/","queue":"q","body":""}` + "\n", 1000 // the broker stores so many at a time
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data)
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	interrupt := func(stored int, says string, how func(cmd *exec.Cmd, said *output)) {
		cmd, said := exec.Command(binary, "ctl", "--data-dir", data, "import_messages", "-"), &output{}
		cmd.Stderr = said
		in, _ := cmd.StdinPipe() // nothing else is set as its input
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		fmt.Fprint(in, strings.Repeat(line, part))
		eventually(t, "the lines are stored", func() bool {
			q, _ := ch.QueueDeclarePassive("q", true, false, false, false, nil)
			return q.Messages == stored
		})
		how(cmd, said)
		fmt.Fprint(in, line)
		in.Close()
		if err := cmd.Wait(); err == nil || !strings.Contains(said.String(), says) {
			t.Errorf("%v: %s", err, said)
		}
	}
	interrupt(part, "1000 messages are in their queues, and 0 lines were refused; those from line 1001 on", func(cmd *exec.Cmd, said *output) {
		cmd.Process.Signal(os.Interrupt)
		eventually(t, "the command has heard it", func() bool { return strings.Contains(said.String(), "Interrupted") })
	})
	interrupt(2*part, "it is not known how many are in their queues", func(*exec.Cmd, *output) { p.kill() })
}
