package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestAListenerThatFailsNamesItsSetting, its purpose and its address, when the port is taken.
func TestAListenerThatFailsNamesItsSetting(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	ca := newSigner(t)
	ca.server()
	const (
		host  = "127.0.0.1"
		amqp  = ";listen = 127.0.0.1:0"
		etcd  = amqp + ";etcd_embed = true;cluster_insecure = true"
		node  = etcd + ";cluster_listen = FREE0"
		peers = amqp + ";node_name = a@localhost;distributed_cookie = " + runbookCookie +
			";cluster_formation.peer_discovery_backend = classic_config;cluster_formation.classic_config.nodes.1 = a@localhost" +
			";cluster_formation.classic_config.nodes.2 = b@localhost"
	)
	for _, c := range []struct{ purpose, lines string }{ // the first line is to blame
		{"AMQP", "listen = HOST:PORT"},
		{"AMQP", "listeners.tcp.b = HOST:PORT;listeners.tcp.a = FREE0"},
		{"AMQP over TLS", "listen_tls = HOST:PORT" + amqp},
		{"AMQP over TLS", "listeners.ssl.default = HOST:PORT" + amqp},
		{"the HTTP API", "management_listen = HOST:PORT" + amqp},
		{"the HTTP API", "management_listen = HOST:PORT;etcd_listen = FREE1;etcd_peer_listen = FREE2" + node},
		{"the HTTP API", "management.tcp.port = PORT;management.tcp.ip = HOST" + amqp},
		{"the HTTP API over TLS", "management_listen_tls = HOST:PORT" + amqp},
		{"the HTTP API over TLS", "management.ssl.ip = HOST;management.ssl.port = PORT" + amqp},
		{"Prometheus", "metrics_listen = HOST:PORT" + amqp},
		{"Prometheus", "prometheus.tcp.listener = HOST;prometheus.tcp.port = PORT" + amqp},
		{"Prometheus over TLS", "prometheus.ssl.port = PORT;prometheus.ssl.ip = HOST" + amqp},
		{"other nodes", "cluster_listen = HOST:PORT;etcd_listen = FREE1;etcd_peer_listen = FREE2" + etcd},
		{"other nodes", "distribution.listener.interface = HOST;distribution.listener.port_range.min = PORT" + peers},
		{"clients of etcd", "etcd_listen = HOST:PORT;etcd_peer_listen = FREE2" + node},
		{"members of etcd", "etcd_peer_listen = HOST:PORT;etcd_listen = FREE1" + node},
	} {
		key, _, _ := strings.Cut(c.lines, " ")
		t.Run(key, func(t *testing.T) {
			dir, free, port := t.TempDir(), freePorts(t, 3), fmt.Sprint(taken.Addr().(*net.TCPAddr).Port)
			text := strings.NewReplacer(";", "\n", "HOST", host, "PORT", port, "FREE0", free[0], "FREE1", free[1], "FREE2", free[2]).Replace(c.lines)
			must(t, os.WriteFile(filepath.Join(dir, "a.conf"), []byte(text), 0o600))
			p := launch(t, dir, "--config", "a.conf", "--ssl-options-certfile", ca.file("server.pem"), "--ssl-options-keyfile", ca.file("server.key"))
			code, said := p.ends(), p.stderr.String()
			for _, want := range []string{"cannot listen for " + c.purpose + " on " + host + ":" + port, "stop what uses the port", " " + key + " (a.conf:1)"} {
				if code != 1 || !strings.Contains(said, want) {
					t.Errorf("exit code %d, said %q, want %q", code, said, want)
				}
			}
		})
	}
}

// TestAFileThatCannotBeMadeNamesItsSetting: the system's error has only a path, and not always the one that was given.
func TestAFileThatCannotBeMadeNamesItsSetting(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	for _, key := range []string{"control_socket", "ready_file", "pid_file"} {
		p := launch(t, dir, "--listen", "127.0.0.1:0", "--"+strings.ReplaceAll(key, "_", "-"), "file/below")
		if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, key) {
			t.Errorf("%s: exit code %d, said %q", key, code, said)
		}
	}
}

func TestAReadyFileThatIsADirectoryLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "ready"), 0o700))
	code := launch(t, dir, "--ephemeral", "--listen", "127.0.0.1:0", "--ready-file", "ready").ends()
	if left, _ := filepath.Glob(filepath.Join(dir, "ready.*")); code != 1 || len(left) > 0 {
		t.Errorf("exit code %d, left %v", code, left)
	}
}

// TestNoSettingReplacesASpecialFile: a broker that runs as root could remove the machine's /dev/null.
func TestNoSettingReplacesASpecialFile(t *testing.T) {
	dir := t.TempDir()
	null, pipe := filepath.Join(dir, "null"), filepath.Join(dir, "pipe")
	must(t, os.Symlink(os.DevNull, null))
	must(t, syscall.Mkfifo(pipe, 0o600))
	run(t, dir, "--ephemeral", "--pid-file", null).stop()
	for _, flag := range []string{"--pid-file", "--ready-file", "--control-socket"} {
		p := launch(t, dir, "--ephemeral", "--listen", "127.0.0.1:0", flag, pipe)
		if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, pipe) {
			t.Errorf("%s: exit code %d: %s", flag, code, said)
		}
	}
	for file, kind := range map[string]os.FileMode{null: os.ModeSymlink, pipe: os.ModeNamedPipe} {
		if info, err := os.Lstat(file); err != nil || info.Mode().Type() != kind {
			t.Errorf("%s was replaced or removed: %v", file, err)
		}
	}
}
