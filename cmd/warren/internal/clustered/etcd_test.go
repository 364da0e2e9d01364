package clustered

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// TestANewMemberSaysWhomItWaitsFor: the node that gave it its certificate may have died since, or lost its majority.
func TestANewMemberSaysWhomItWaitsFor(t *testing.T) {
	if !etcdmeta.CanEmbed {
		t.Skip("this build has no etcd")
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	url := "http://" + silent.Addr().String()
	ctx, cancel := context.WithTimeout(t.Context(), 4*openLeast)
	defer cancel()
	var said atomic.Bool
	logger := zerolog.New(zerolog.TestWriter{T: t}).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, text string) {
		if strings.Contains(text, url) {
			said.Store(true)
			cancel()
		}
	}))
	n := newNode(Options{Embed: &etcdmeta.EmbedOptions{Dir: t.TempDir()}, Grow: []string{url}, Logger: logger})
	if err := n.embed(ctx); err == nil || !said.Load() {
		t.Errorf("it has waited without a word, until: %v", err)
	}
}

// slowEtcd takes its time for each read. Its answer is a refusal, which ends the attempts before a watch is needed.
type slowEtcd struct {
	clientv3.KV
	takes time.Duration
}

func (e slowEtcd) Get(ctx context.Context, _ string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	select {
	case <-time.After(e.takes):
		return nil, rpctypes.ErrPermissionDenied
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestAStartWaitsForASlowReadOfTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		n := newNode(Options{})
		n.client = &clientv3.Client{KV: slowEtcd{takes: 3 * time.Minute}}
		if _, err := n.openPart(ctx, "meta/", &etcdmeta.Store{}); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("no attempt has waited for the answer: %v", err)
		}
	})
}
