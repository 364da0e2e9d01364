package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// newEncryptingNode returns a node with a master key.
func newEncryptingNode(t *testing.T) *node {
	n := newSilentNode(t)
	master, err := sealing.NewMaster(t.Context(), "this test", func(context.Context) ([]byte, error) { return bytes.Repeat([]byte("k"), 32), nil })
	if err != nil {
		t.Fatal(err)
	}
	n.editor.Encryption.NewKey = func(ctx context.Context, vhost string, has []topology.VHostKey) (topology.VHostKey, error) {
		return sealing.NewKey(ctx, master, vhost, has)
	}
	n.env.Keys = sealing.New(sealing.Env{Service: master, Catalog: n.editor.Catalog})
	return n
}

// remakeVHost replaces the vhost by one with a queue q, which holds one message.
func (n *node) remakeVHost(encrypted bool) {
	ctx := n.t.Context()
	_, deleted := n.editor.DeleteVHost(ctx, "/")
	_, made := n.editor.PutVHost(ctx, "/", func(r *topology.VHostRecord) { r.Encrypt = &encrypted })
	_, permitted := n.editor.PutPermission(ctx, "/", "guest", ".*", ".*", ".*")
	_, declared := n.editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, auth.System, nil)
	keys, err := n.env.Keys.VHost(ctx, "/")
	if err := errors.Join(deleted, made, permitted, declared, err); err != nil {
		n.t.Fatal(err)
	}
	n.put("q", 1, keys.Sealer())
}

// TestARequestThatOutlivesItsVHost leaves the next of that name alone. With the old keys it would store a message that is in the clear or
// that nobody can read, or drop an intact one as damaged. The broker's own connections are not closed with their vhost.
func TestARequestThatOutlivesItsVHost(t *testing.T) {
	for name, request := range map[string][]byte{
		"publish": publishesTo("q", 1, 1, 0),
		"get":     protocol.AppendMethodFrame(nil, 1, &protocol.BasicGet{Queue: "q"}),
		"consume": protocol.AppendMethodFrame(nil, 1, &protocol.BasicConsume{Queue: "q"}),
	} {
		for _, c := range []struct{ wasEncrypted, isEncrypted, closed bool }{
			{true, true, true}, {false, true, true}, {true, false, true}, {true, true, false}, {false, true, false}, {true, false, false},
		} {
			t.Run(fmt.Sprintf("%s %+v", name, c), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n, caughtUp := newEncryptingNode(t), make(chan struct{})
					n.remakeVHost(c.wasEncrypted)
					if c.closed {
						n.editor.Listen(n.env.Registry.Follow)
					}
					n.env.MayRoute = func(<-chan struct{}) bool { <-caughtUp; return true }
					p := n.pipe(0)
					go func() { _, _ = io.Copy(io.Discard, p.conn) }()
					p.write(request)
					synctest.Wait()
					n.remakeVHost(c.isEncrypted)
					close(caughtUp)
					time.Sleep(time.Minute)
					if ready := n.ready("q"); ready != 1 || n.bugs.Load() > 0 {
						t.Errorf("the new queue has %d messages, want 1; %d bugs", ready, n.bugs.Load())
					}
				})
			})
		}
	}
}
