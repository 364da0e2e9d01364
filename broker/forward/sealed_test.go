package forward

import (
	"bytes"
	"context"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// sealedLetter makes metadata with the encrypted vhost "v", and a dead letter of it.
func sealedLetter(t *testing.T) (*topology.Editor, sealing.Service, *fetched) {
	t.Helper()
	ctx := context.Background()
	master, err := sealing.NewMaster(ctx, "here", func(context.Context) ([]byte, error) { return bytes.Repeat([]byte("k"), 32), nil })
	if err != nil {
		t.Fatal(err)
	}
	editor, err := topology.Open(ctx, meta.NewMemory(nil, 0), topology.Options{Encryption: topology.Encryption{
		Always: true,
		NewKey: func(ctx context.Context, vhost string, has []topology.VHostKey) (topology.VHostKey, error) {
			return sealing.NewKey(ctx, master, vhost, has)
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := editor.PutVHost(ctx, "v", nil, nil); err != nil {
		t.Fatal(err)
	}
	keys, err := sealing.New(sealing.Env{Service: master, Catalog: editor.Catalog}).VHost(ctx, "v")
	if err != nil {
		t.Fatal(err)
	}
	m := message.Message{Body: []byte("dead"), Sealer: keys.Sealer()}
	message.Bind(&m, []queue.ID{7})
	return editor, master, &fetched{data: message.AppendRecord(nil, &m)}
}

// forwarderOf makes a Forwarder that gets as far as opening letters.
func forwarderOf(editor *topology.Editor, s sealing.Service, log *bytes.Buffer) *Forwarder {
	keys := sealing.New(sealing.Env{Service: s, Catalog: editor.Catalog})
	return &Forwarder{env: &Env{Catalog: editor.Catalog, Logger: zerolog.New(log)}, pairs: keys.Pairs()}
}

// TestLettersOfAClosedVHostWaitInSilence: each is tried every second, and the log says elsewhere that the vhost is closed.
func TestLettersOfAClosedVHostWaitInSilence(t *testing.T) {
	editor, _, l := sealedLetter(t)
	var log bytes.Buffer
	for _, ended := range []bool{false, true} {
		sent := forwarderOf(editor, nil, &log).publish(&queue.Origin{ID: 7, VHost: "v", Ended: ended}, l)
		if !sent.refused || !sent.keep || log.Len() > 0 {
			t.Errorf("%+v, and the log has %s", sent, &log)
		}
	}
}

// TestLettersEndWithTheKeysOfTheirVHost, also if another one has its name by now.
func TestLettersEndWithTheKeysOfTheirVHost(t *testing.T) {
	ctx := context.Background()
	editor, master, l := sealedLetter(t)
	for _, encrypt := range []bool{true, false} {
		if _, err := editor.DeleteVHost(ctx, "v", nil); err != nil {
			t.Fatal(err)
		}
		if _, err := editor.PutVHost(ctx, "v", func(r *topology.VHostRecord) { r.Encrypt = &encrypt }, nil); err != nil {
			t.Fatal(err)
		}
		if sent := forwarderOf(editor, master, &bytes.Buffer{}).publish(&queue.Origin{ID: 7, VHost: "v", Ended: true}, l); sent.refused {
			t.Errorf("it is tried for ever; the new vhost is encrypted: %v", encrypt)
		}
	}
}
