//go:build linux

package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sys/unix"
)

// TestMoreConnectionsThanFiles: who comes when the process can open nearly no files any more is turned away. The broker keeps those that its data take, and
// goes on.
func TestMoreConnectionsThanFiles(t *testing.T) {
	p := launchCommand(t, t.TempDir(), []string{"sh", "-c", `ulimit -n 256 && exec "$0" "$@"`, binary, "--listen", "127.0.0.1:0", "--management-listen", "127.0.0.1:0"})
	p.ready()
	p.addr = listening.FindStringSubmatch(p.stdout.String())[1]
	p.outlastsCrowd(p.addr)
}

// TestMoreConnectionsThanFilesAtTheClusterPort, which anybody may open, with or without a certificate.
func TestMoreConnectionsThanFilesAtTheClusterPort(t *testing.T) {
	p, address := shortOfFiles(t, "--cluster-listen")
	p.outlastsCrowd(address)
}

// TestMoreConnectionsThanFilesAtEtcdsPeerPort, where members get in again when the crowd has gone.
func TestMoreConnectionsThanFilesAtEtcdsPeerPort(t *testing.T) {
	p, address := shortOfFiles(t, "--etcd-peer-listen")
	p.outlastsCrowd(address)
	eventually(t, "the port shows its certificate", func() bool {
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", address, &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()})
		if err == nil {
			conn.Close()
		}
		return errors.As(err, new(x509.UnknownAuthorityError))
	})
}

// shortOfFiles starts a node that may open 256 files, and gives the address of one of its flags.
func shortOfFiles(t *testing.T, flag string) (*process, string) {
	g := &growing{t: t, dir: t.TempDir(), nodes: make([]*process, 1)}
	g.hold(1)
	g.join(0)
	g.begin(0)
	p := g.nodes[0]
	p.ready()
	if err := unix.Prlimit(p.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 256, Max: 256}, nil); err != nil {
		t.Fatal(err)
	}
	args := g.args(0)
	return p, args[slices.Index(args, flag)+1]
}

// outlastsCrowd has messages confirmed while 300 connections to an address say nothing.
func (p *process) outlastsCrowd(address string) {
	t, ch := p.t, p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for range 300 {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	body := noise(1 << 20)
	for range 100 { // which are several files
		c, err := ch.PublishWithDeferredConfirm("", "q", true, false, amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent})
		if err != nil || !c.Wait() {
			t.Fatalf("a message is not confirmed: %v; the broker said %s", err, p.stderr.String())
		}
	}
	if q, err := ch.QueueDeclarePassive("q", true, false, false, false, nil); err != nil || q.Messages != 100 {
		t.Errorf("%d messages are there, %v", q.Messages, err)
	}
}
