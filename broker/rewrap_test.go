package broker

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// behind is other nodes, of whose changes this one hears when it asks.
type behind struct {
	topology.Others
	hear func() error
}

// Newest implements topology.Others.
func (b behind) Newest(context.Context) error { return b.hear() }

// TestRewrapGoesByTheNewestMetadata: its success tells the operator to delete the old master key, with which another node may just have wrapped a key.
func TestRewrapGoesByTheNewestMetadata(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	master := func(octet string) *sealing.Master {
		m, err := sealing.NewMaster(t.Context(), "this test", func(context.Context) ([]byte, error) { return []byte(strings.Repeat(octet, 32)), nil })
		must(err)
		return m
	}
	for what, hear := range map[string]func(other *topology.Editor) error{
		"it cannot know what is the newest": func(*topology.Editor) error { return errors.New("nobody answers") },
		"a vhost has the old master key":    func(other *topology.Editor) error { _, err := other.PutVHost(t.Context(), "v", nil); return err },
	} {
		metadata, logger := meta.NewMemory(nil, 0), zerolog.Nop()
		other, err := topology.Open(t.Context(), metadata, topology.Options{Encryption: topology.Encryption{
			Always: true,
			NewKey: func(ctx context.Context, vhost string, has []topology.VHostKey) (topology.VHostKey, error) {
				return sealing.NewKey(ctx, master("o"), vhost, has)
			},
		}})
		must(err)
		b := &Broker{running: t.Context(), config: Config{Logger: &logger, Encryption: Encryption{Service: master("n")}}}
		b.editor, err = topology.Open(t.Context(), metadata, topology.Options{Others: behind{hear: func() error { return hear(other) }}})
		must(err)
		b.keys = sealing.New(sealing.Env{Service: b.config.Encryption.Service, Catalog: b.editor.Catalog})
		if b.Rewrap() == nil {
			t.Errorf("%s, and the old master key is said not to be needed", what)
		}
	}
}
