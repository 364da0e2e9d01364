package forward

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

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
	if _, err := editor.PutVHost(ctx, "v", nil); err != nil {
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

// TestLettersEndWithTheKeysOfTheirVHost, also if another one has its name by now. They wait until their queue has ended, and that is no error.
func TestLettersEndWithTheKeysOfTheirVHost(t *testing.T) {
	ctx := context.Background()
	editor, master, l := sealedLetter(t)
	for _, encrypt := range []bool{true, false} {
		if _, err := editor.DeleteVHost(ctx, "v"); err != nil {
			t.Fatal(err)
		}
		if _, err := editor.PutVHost(ctx, "v", func(r *topology.VHostRecord) { r.Encrypt = &encrypt }); err != nil {
			t.Fatal(err)
		}
		for _, ended := range []bool{false, true} {
			var log bytes.Buffer
			sent := forwarderOf(editor, master, &log).publish(&queue.Origin{ID: 7, VHost: "v", Ended: ended}, l)
			if sent.refused == ended || log.Len() > 0 {
				t.Errorf("the new vhost is encrypted: %v; the queue has ended: %v; %+v, and the log has %s", encrypt, ended, sent, &log)
			}
		}
	}
}

// lacking is a key service that can be away.
type lacking struct {
	sealing.Service
	away bool
}

func (l *lacking) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if l.away {
		return nil, errors.New("nobody answers")
	}
	return l.Service.Unwrap(ctx, vhost, wrapped, by)
}

// TestLettersWithANewKeyHoldUpNoOthers: another node has renewed the key, which this one cannot unwrap. The forwarder serves all vhosts of its group.
func TestLettersWithANewKeyHoldUpNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const patience = 5 * time.Second
		editor, master, _ := sealedLetter(t)
		service := &lacking{Service: master}
		keys := sealing.New(sealing.Env{Service: service, Catalog: editor.Catalog, Patience: patience})
		f := &Forwarder{env: &Env{Catalog: editor.Catalog}, pairs: keys.Pairs()}
		if _, err := f.pairs.Of(editor.Catalog().VHost("v")); err != nil {
			t.Fatal(err)
		}
		service.away = true
		if err := editor.RenewVHostKey(t.Context(), "v"); err != nil {
			t.Fatal(err)
		}
		other, err := sealing.New(sealing.Env{Service: master, Catalog: editor.Catalog}).VHost(t.Context(), "v")
		if err != nil {
			t.Fatal(err)
		}
		m := message.Message{Body: []byte("dead"), Sealer: other.Sealer()}
		message.Bind(&m, []queue.ID{7})
		from, l, began := &queue.Origin{ID: 7, VHost: "v"}, &fetched{data: message.AppendRecord(nil, &m)}, time.Now()
		for range 100 {
			if sent := f.publish(from, l); !sent.refused || !sent.keep {
				t.Fatalf("%+v", sent)
			}
		}
		if took := time.Since(began); took > patience {
			t.Errorf("100 letters hold up the others for %v", took)
		}
		service.away = false
		time.Sleep(2 * retryPause)
		if opened, _ := f.open(from, l, &m); !opened {
			t.Error("the letter is not opened when the service is back")
		}
	})
}

// TestAMoveIntoAClosedVHostWaits: the message is in its outbox and nowhere else.
func TestAMoveIntoAClosedVHostWaits(t *testing.T) {
	editor, _, l := sealedLetter(t)
	editor.Place = func(*topology.Catalog, *topology.Queue) uint64 { return 1 }
	q, err := editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "v", Name: "q"}, topology.Unlimited("anybody"), nil)
	must(t, err)
	l.To = &queue.Target{Queues: []queue.ID{queue.ID(q.ID)}}
	if sent := forwarderOf(editor, nil, &bytes.Buffer{}).move(editor.Catalog(), &queue.Origin{VHost: "/"}, &message.Message{}, l); !sent.refused || !sent.keep {
		t.Errorf("%+v", sent)
	}
}
