package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// wiretap passes on what nodes say to one of them, and notes which words were in it.
type wiretap struct {
	net.Listener
	to string

	mu    sync.Mutex
	heard map[string]bool
	bytes int
}

func tap(t *testing.T, to string) *wiretap {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	w := &wiretap{Listener: l, to: to, heard: map[string]bool{}}
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			go w.connect(from)
		}
	}()
	return w
}

func (w *wiretap) connect(from net.Conn) {
	defer from.Close()
	to, err := net.Dial("tcp", w.to)
	if err != nil {
		return
	}
	defer to.Close()
	go w.pass(from, to)
	w.pass(to, from)
}

// pass copies, and looks for words also where one piece ends and the next begins.
func (w *wiretap) pass(from, to net.Conn) {
	defer to.Close()
	var last []byte
	piece := make([]byte, 64<<10)
	for {
		n, err := from.Read(piece)
		last = append(last, piece[:n]...)
		w.mu.Lock()
		w.bytes += n
		for _, word := range []string{secretBody, secretHeader, secretID, clearBody} {
			if bytes.Contains(last, []byte(word)) {
				w.heard[word] = true
			}
		}
		w.mu.Unlock()
		last = append([]byte(nil), last[max(0, len(last)-len(secretHeader)):]...)
		if _, failed := to.Write(piece[:n]); failed != nil || err != nil {
			return
		}
	}
}

// TestThreeNodesSayNothingAloud: what is published on one node, replicated, dead-lettered, expired, looked at and consumed on others, and answered directly, is on no wire between
// them, in none of their files, and in no backup, while keys are renewed.
func TestThreeNodesSayNothingAloud(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), enter: map[int][]string{}}
	c.hold(3)
	ports := freePorts(t, 2)
	etcd, err := etcdmeta.Embed(context.Background(), etcdmeta.EmbedOptions{
		Name: "one", Dir: filepath.Join(c.dir, "etcd"), ClientURL: "http://" + ports[0], PeerURL: "http://" + ports[1], Logger: zerolog.Nop(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { etcd.Close() })
	c.flags = []string{"--etcd-endpoints", "http://" + ports[0], "--cluster-insecure", "--encryption-key-file", newKey(t, 1)}
	var taps []*wiretap
	for i := range c.nodes {
		w := tap(t, c.ports[portsOfNode*i+1])
		taps = append(taps, w)
		c.enter[i] = []string{"env", "WARREN_CLUSTER_ADDRESS=" + w.Addr().String()}
	}
	c.start()
	at := func(i int) string { return filepath.Join(c.dir, fmt.Sprint("n", i+1)) }
	sealedVHost(t, at(0))
	for i, p := range c.nodes {
		ch := p.channel()
		name := fmt.Sprint("open", i)
		if _, err := ch.QueueDeclare(name, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		publish(t, ch, name, clearBody, clearBody)
	}
	in := secrets(t, c.nodes[0].in("sealed"), 20)
	administer(t, at(1), "renew_vhost_key", "sealed")
	for name, count := range secrets(t, c.nodes[1].in("sealed"), 20) {
		in[name] += count
	}
	for i := range c.nodes {
		if said := administer(t, at(i), "browse_queue", "-p", "sealed", "quorum", "--formatter", "json"); !strings.Contains(said, secretBody) {
			t.Errorf("node %d shows %s", i+1, said)
		}
	}
	answered(t, c.nodes[0].in("sealed"), c.nodes[1].in("sealed"))
	file := filepath.Join(c.dir, "backup")
	command(t, "backup", "--data-dir", at(2), file)
	wantSecrets(t, c.nodes[2].in("sealed"), in)
	secrets(t, c.nodes[0].in("sealed"), 1) // which stay
	for i, w := range taps {
		w.mu.Lock()
		t.Logf("%d bytes were said to node %d", w.bytes, i+1)
		for word := range w.heard {
			if word != clearBody {
				t.Errorf("node %d was told %s", i+1, word)
			}
		}
		if !w.heard[clearBody] {
			t.Errorf("not even what is clear was heard on the way to node %d", i+1)
		}
		w.mu.Unlock()
	}
	for _, p := range c.nodes {
		p.kill()
	}
	for i := range c.nodes {
		wantSealed(t, at(i))
	}
	if said, code := verify(t, at(0)); code != 0 {
		t.Errorf("a killed node is whole, and is verified with exit code %d, said %s", code, said)
	}
	if _, said, code := export(t, at(0)); code == 0 || !strings.Contains(said, "its keys are not in this directory") {
		t.Errorf("exported without the keys: exit code %d, said %s", code, said)
	} else if !strings.Contains(said, "may lack messages that other nodes have") {
		t.Errorf("one node's directory is exported without a warning: %s", said)
	}
	copied := filepath.Join(c.dir, "copy")
	command(t, "restore", file, copied)
	wantSealed(t, copied)
}

// answered asks a question on one node, and has it answered directly on another.
func answered(t *testing.T, asks, answers *amqp.Channel) {
	t.Helper()
	replies, err := asks.Consume("amq.rabbitmq.reply-to", "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := answers.QueueDeclare("questions", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	put(t, asks, "", "questions", amqp.Publishing{ReplyTo: "amq.rabbitmq.reply-to", Body: []byte(secretBody)})
	question, ok, err := answers.Get("questions", true)
	if !ok || err != nil {
		t.Fatal(ok, err)
	}
	if err := answers.Publish("", question.ReplyTo, false, false, amqp.Publishing{Body: []byte(secretBody), MessageId: secretID}); err != nil {
		t.Fatal(err)
	}
	if reply := <-replies; string(reply.Body) != secretBody || reply.MessageId != secretID {
		t.Errorf("the reply is %+v", reply)
	}
}

// TestTheDoctorSeesAHalfChangedMasterKey: the old key is needed until every node has the new one first.
func TestTheDoctorSeesAHalfChangedMasterKey(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), enter: map[int][]string{}}
	c.hold(3)
	key := newKey(t, 1, 2)
	for i := range c.nodes {
		c.enter[i] = []string{"env", "WARREN_ENCRYPTION_KEY_FILE=" + key}
	}
	c.start()
	if err := os.Rename(newKey(t, 2, 1), key); err != nil {
		t.Fatal(err)
	}
	for i, together := range []string{" on n2, n3", " on n1, n2", ""} {
		administer(t, filepath.Join(c.dir, fmt.Sprint("n", i+1)), "rotate_logs")
		said, _ := c.ctl(0, "doctor")
		if warns := strings.Contains(said, "different first master keys"); warns != (together != "") || !strings.Contains(said, together) {
			t.Errorf("with the new key first on %d of 3 nodes: %s", i+1, said)
		}
	}
}
