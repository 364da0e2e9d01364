package clustered

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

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
