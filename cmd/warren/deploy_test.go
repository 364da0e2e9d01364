package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/settings"
)

// own are flags of warren cluster, and what other programs in these files are told.
var own = []string{"authority", "valid", "revoke", "force", "partly"}

// asking are flags of warren ctl and its other names.
var asking = []string{"formatter", "url", "force", "vhost-pattern", "queue-pattern"}

// others are flags of other programs that these files call.
var others = []string{
	"from-file", "from-literal", "build", "build-arg", "volumes", // kubectl, docker
	"system", "home-dir", "shell", "now", // useradd, systemctl
	"auto-compaction-mode", "auto-compaction-retention", "quota-backend-bytes", "bump-revision", "mark-compacted", // etcd
}

// TestWhatIsDeployedIsThere: every flag and variable in deploy/ and in the page on clusters is one that Warren has.
func TestWhatIsDeployedIsThere(t *testing.T) {
	known, variables := map[string]bool{}, map[string]bool{"WARREN_BIN": true}
	for _, flag := range slices.Concat(own, asking, others) {
		known[flag] = true
	}
	for i := range settings.List {
		known[settings.List[i].Flag()] = true
		for _, name := range settings.List[i].Variables() {
			variables[name] = true
		}
	}
	root := filepath.Join("..", "..")
	files := []string{filepath.Join(root, "docs", "cluster.md"), filepath.Join(root, "deploy", "cluster")}
	for _, pattern := range []string{"*.yaml", "*/*.yaml", "*/*.service"} {
		more, err := filepath.Glob(filepath.Join(root, "deploy", pattern))
		if err != nil || len(more) == 0 {
			t.Fatalf("%s: %v, %q", pattern, err, more)
		}
		files = append(files, more...)
	}
	flags := regexp.MustCompile("(?:^|[\\s\"'`(\\[])--([a-z][a-z-]*)")
	names := regexp.MustCompile(`\bWARREN_[A-Z_]+\b`)
	found := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range flags.FindAllStringSubmatch(string(text), -1) {
			if found++; !known[m[1]] {
				t.Errorf("%s: there is no flag --%s", file, m[1])
			}
		}
		for _, name := range names.FindAllString(string(text), -1) {
			if found++; !variables[name] {
				t.Errorf("%s: there is no variable %s", file, name)
			}
		}
	}
	if found < 60 {
		t.Errorf("only %d flags and variables were found", found)
	}
}

// supervise is systemd for the brokers that are started from now on. It gives what demands the next word that it is told.
func supervise(t *testing.T) (told func(want string)) {
	dir := t.TempDir()
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: filepath.Join(dir, "notify")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	t.Setenv("NOTIFY_SOCKET", l.LocalAddr().String())
	return func(want string) {
		t.Helper()
		data := make([]byte, 4096)
		if err := l.SetReadDeadline(time.Now().Add(patience)); err != nil {
			t.Fatal(err)
		}
		n, err := l.Read(data)
		if said := string(data[:n]); err != nil || !slices.Contains(strings.Split(said, "\n"), want) {
			t.Errorf("%q, %v; not %s", said, err, want)
		}
	}
}

// TestSystemdIsTold when the broker is ready, and when it stops.
func TestSystemdIsTold(t *testing.T) {
	told := supervise(t)
	p := run(t, t.TempDir(), "--ephemeral", "--metrics-listen", "")
	told("READY=1")
	p.stop()
	told("STOPPING=1")
}

// TestTheImageHasWhatScriptsCall, in the places where they look for it.
func TestTheImageHasWhatScriptsCall(t *testing.T) {
	root, busybox := t.TempDir(), filepath.Join(t.TempDir(), "busybox")
	// A shell writes it: a file that this process has had open may be busy in a child of another test.
	const build = `printf '#!/bin/sh\necho awk bash busybox chown env sh\n' >"$1" && chmod +x "$1" && ../../deploy/rootfs "$0" "$1" "$1"`
	if out, err := exec.Command("sh", "-c", build, root, busybox).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for file, want := range map[string]string{
		"bin/chown": "echo awk", "usr/bin/env": "echo awk", "opt/rabbitmq/sbin/rabbitmqctl": "echo awk", "usr/bin/bash": "exec", "bin/gosu": "exec", "bin/su-exec": "exec",
	} {
		if text, err := os.ReadFile(filepath.Join(root, file)); !strings.Contains(string(text), want) {
			t.Errorf("%s: %v, %q", file, err, text)
		}
	}
}
