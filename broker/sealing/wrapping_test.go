package sealing

import (
	"context"
	"errors"
	"testing"

	"github.com/warrenmq/warren/broker/topology"
)

// TestNoKeyIsAddedWithTheWrongMasterKey: the vhost would need both master keys from then on.
func TestNoKeyIsAddedWithTheWrongMasterKey(t *testing.T) {
	has := []topology.VHostKey{keyOf(t, masterOf(t, 1), "v")}
	if _, err := NewKey(context.Background(), masterOf(t, 2), "v", has); !errors.Is(err, ErrLost) {
		t.Errorf("with another master key: %v", err)
	}
	if _, err := NewKey(context.Background(), masterOf(t, 2, 1), "v", has); err != nil {
		t.Errorf("while the master key changes: %v", err)
	}
}

// emptyUnwrap says that it has unwrapped a key, and gives none.
type emptyUnwrap struct{ Service }

func (emptyUnwrap) Unwrap(context.Context, string, string, string) ([]byte, error) { return nil, nil }

// cutWrap gives only the beginning of what it has wrapped.
type cutWrap struct{ Service }

func (s cutWrap) Wrap(ctx context.Context, vhost, like string, key []byte) (wrapped, by string, err error) {
	wrapped, by, err = s.Service.Wrap(ctx, vhost, like, key)
	return wrapped[:len(wrapped)/2], by, err
}

// TestAWrongAnswerChangesNoKeys: the metadata have the only copy of a key, and a vhost opens only with all of them.
func TestAWrongAnswerChangesNoKeys(t *testing.T) {
	ctx, has := context.Background(), []topology.VHostKey{keyOf(t, masterOf(t, 1), "v")}
	for _, s := range []Service{emptyUnwrap{masterOf(t, 2, 1)}, cutWrap{masterOf(t, 2, 1)}} {
		if renewed, err := Rewrap(ctx, s, "v", has); err == nil {
			t.Errorf("%T: wrapped anew as %v", s, renewed)
		}
		if key, err := NewKey(ctx, s, "v", has); err == nil {
			t.Errorf("%T: the vhost gets %v", s, key)
		}
	}
}
