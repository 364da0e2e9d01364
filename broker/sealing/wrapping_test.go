package sealing

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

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

// otherWrap wraps another key than it is given.
type otherWrap struct{ Service }

func (s otherWrap) Wrap(ctx context.Context, vhost, like string, _ []byte) (wrapped, by string, err error) {
	return s.Service.Wrap(ctx, vhost, like, make([]byte, keySize))
}

// TestAWrongAnswerChangesNoKeys: the metadata have the only copy of a key, and a vhost opens only with all of them.
func TestAWrongAnswerChangesNoKeys(t *testing.T) {
	ctx, has := context.Background(), []topology.VHostKey{keyOf(t, masterOf(t, 1), "v")}
	for _, s := range []Service{emptyUnwrap{masterOf(t, 2, 1)}, cutWrap{masterOf(t, 2, 1)}, otherWrap{masterOf(t, 2, 1)}} {
		if renewed, err := Rewrap(ctx, s, "v", has); err == nil {
			t.Errorf("%T: wrapped anew as %v", s, renewed)
		}
		if key, err := NewKey(ctx, s, "v", has); err == nil {
			t.Errorf("%T: the vhost gets %v", s, key)
		}
	}
}

// failingWrap wraps nothing.
type failingWrap struct{ Service }

func (failingWrap) Wrap(context.Context, string, string, []byte) (wrapped, by string, err error) {
	return "", "", ErrLost
}

// TestAFirstKeyThatIsNotWrappedIsAnError: unlike later ones, it is not unwrapped for a check.
func TestAFirstKeyThatIsNotWrappedIsAnError(t *testing.T) {
	empty := &engine{Server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))}
	defer empty.Close()
	for _, s := range []Service{nil, failingWrap{}, empty.service(0)} {
		if key, err := NewKey(t.Context(), s, "v", nil); err == nil {
			t.Errorf("%T: the vhost gets %v", s, key)
		}
	}
}

func TestAWrappedKeyThatIsCutAnywhereIsDamaged(t *testing.T) {
	master := masterOf(t, 1)
	key := keyOf(t, master, "v")
	for n := range len(key.Wrapped) {
		if _, err := master.Unwrap(t.Context(), "v", key.Wrapped[:n], key.By); !errors.Is(err, ErrChanged) {
			t.Errorf("%d characters: %v", n, err)
		}
	}
}

// TestAnOpenVHostStaysOpen when its key is wrapped anew with a master key that this node lacks.
func TestAnOpenVHostStaysOpen(t *testing.T) {
	v, keys := opened(t, masterOf(t, 1), "v")
	renewed, err := Rewrap(t.Context(), masterOf(t, 2, 1), "v", keys)
	if err != nil {
		t.Fatal(err)
	}
	if err := v.open(t.Context(), masterOf(t, 1), renewed); err != nil || v.has(renewed) {
		t.Errorf("%v; it claims to have the new key: %v", err, v.has(renewed))
	}
}

// TestANodeThatWasLeftOutOfAChangeOfKeysSaysSo at once, and no longer when the keys are wrapped anew with one that it has.
func TestANodeThatWasLeftOutOfAChangeOfKeysSaysSo(t *testing.T) {
	own := masterOf(t, 1)
	v, keys := opened(t, own, "v")
	var log strings.Builder
	v.of.Logger = zerolog.New(&log)
	change := func(by *Master) {
		t.Helper()
		var err error
		if keys, err = Rewrap(t.Context(), by, "v", keys); err != nil {
			t.Fatal(err)
		}
		v.asked = time.Time{}
		if err := v.open(t.Context(), own, keys); err != nil {
			t.Fatal(err)
		}
		v.of.logLack("v", v)
		v.of.logLack("v", v)
	}
	change(masterOf(t, 2, 1))
	if s := v.state(); s.Err != nil || !errors.Is(s.Unfit, ErrLost) || strings.Count(log.String(), "does not fit") != 1 {
		t.Errorf("%+v, and the log has %s", s, log.String())
	}
	if _, err := v.key(keys[0].Number + 1); err == nil || Damaged(err) || !strings.Contains(err.Error(), ErrLost.Error()) {
		t.Errorf("a newer key: %v", err)
	}
	v.unfit = ErrLost // as the broker notes it
	change(masterOf(t, 1, 2))
	if s := v.state(); s.Unfit != nil {
		t.Error(s.Unfit)
	}
}
