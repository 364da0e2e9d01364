package sealing

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// slow lets something happen while it unwraps its next key.
type slow struct {
	Service
	meanwhile func(vhost string)
}

func (s *slow) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if do := s.meanwhile; do != nil {
		s.meanwhile = nil
		do(vhost)
	}
	return s.Service.Unwrap(ctx, vhost, wrapped, by)
}

// encryptedVHosts makes metadata with encrypted vhosts.
func encryptedVHosts(t *testing.T, s Service, names ...string) *topology.Editor {
	t.Helper()
	editor, err := topology.Open(context.Background(), meta.NewMemory(nil, 0), topology.Options{Encryption: topology.Encryption{
		Always: true,
		NewKey: func(ctx context.Context, vhost string, has []topology.VHostKey) (topology.VHostKey, error) {
			return NewKey(ctx, s, vhost, has)
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		makeAnew(t, editor, name, true)
	}
	return editor
}

// makeAnew makes a vhost, in place of one of that name.
func makeAnew(t *testing.T, editor *topology.Editor, name string, encrypt bool) {
	t.Helper()
	_, deleted := editor.DeleteVHost(context.Background(), name)
	_, made := editor.PutVHost(context.Background(), name, func(r *topology.VHostRecord) { r.Encrypt = &encrypt })
	if err := errors.Join(deleted, made); err != nil {
		t.Fatal(err)
	}
}

// TestAVHostThatIsMadeAgainSealsWithItsOwnKey, though somebody is still at opening the one before.
func TestAVHostThatIsMadeAgainSealsWithItsOwnKey(t *testing.T) {
	ctx, s := context.Background(), &slow{Service: masterOf(t, 1)}
	editor := encryptedVHosts(t, s, "a", "b")
	k := New(Env{Service: s, Catalog: editor.Catalog})
	editor.Listen(k.Follow)
	var again *VHost
	s.meanwhile = func(vhost string) {
		other := map[string]string{"a": "b", "b": "a"}[vhost]
		makeAnew(t, editor, other, true)
		again, _ = k.VHost(ctx, other)
	}
	k.look(ctx, map[string]time.Time{})
	data := record(sampleMessage(1), again.Sealer(), 7)
	restarted, err := New(k.Env).VHost(ctx, again.name)
	if err != nil {
		t.Fatal(err)
	}
	if err := restarted.Opener().Parse(data, 7, &message.Message{}); err != nil {
		t.Error(err)
	}
}

// TestAVHostThatIsMadeAgainGetsNoKeyOfTheOneBefore: a clear one would become encrypted, and take its messages for forged.
func TestAVHostThatIsMadeAgainGetsNoKeyOfTheOneBefore(t *testing.T) {
	for encrypt, want := range map[bool]int{false: 0, true: 1} {
		s := &slow{Service: masterOf(t, 1)}
		editor := encryptedVHosts(t, s, "v")
		s.meanwhile = func(vhost string) { makeAnew(t, editor, vhost, encrypt) }
		err := editor.RenewVHostKey(context.Background(), "v")
		if keys := editor.Catalog().VHost("v").Keys; err == nil || len(keys) != want {
			t.Errorf("it has %d keys, want %d: %v", len(keys), want, err)
		}
	}
}

// TestARenewedKeyStaysInUse, though somebody is still at opening the vhosts as they were before.
func TestARenewedKeyStaysInUse(t *testing.T) {
	ctx, s := context.Background(), &slow{Service: masterOf(t, 1)}
	editor := encryptedVHosts(t, s, "a", "b")
	k := New(Env{Service: s, Catalog: editor.Catalog})
	var renewed *VHost
	s.meanwhile = func(vhost string) {
		other := map[string]string{"a": "b", "b": "a"}[vhost]
		if err := editor.RenewVHostKey(ctx, other); err != nil {
			t.Error(err)
		}
		renewed, _ = k.VHost(ctx, other)
	}
	k.look(ctx, map[string]time.Time{})
	keys := editor.Catalog().VHost(renewed.name).Keys
	if got := sealedWith(record(sampleMessage(1), renewed.Sealer(), 7)); got != keys[1].Number {
		t.Errorf("sealed with %d; the old key is %d, the new one %d", got, keys[0].Number, keys[1].Number)
	}
}

// TestPairsLetGoOfTheKeysOfVHostsThatAreGone: their owners live as long as the broker.
func TestPairsLetGoOfTheKeysOfVHostsThatAreGone(t *testing.T) {
	s, names := masterOf(t, 1), []string{"a", "b", "c"}
	editor := encryptedVHosts(t, s, names...)
	pairs := New(Env{Service: s, Catalog: editor.Catalog}).Pairs()
	for _, name := range names {
		_, opened := pairs.Of(editor.Catalog().VHost(name))
		_, deleted := editor.DeleteVHost(context.Background(), name)
		if err := errors.Join(opened, deleted); err != nil {
			t.Fatal(err)
		}
	}
	if len(pairs.known) != 1 {
		t.Errorf("the keys of %d vhosts are kept", len(pairs.known))
	}
}

// TestKeysFitOneVHost for all its life, and not the next of its name. Pairs change to the keys of that.
func TestKeysFitOneVHost(t *testing.T) {
	ctx, s := t.Context(), masterOf(t, 1)
	editor := encryptedVHosts(t, s, "v")
	pairs := New(Env{Service: s, Catalog: editor.Catalog}).Pairs()
	old, err := pairs.Of(editor.Catalog().VHost("v"))
	if err := errors.Join(err, editor.RenewVHostKey(ctx, "v")); err != nil {
		t.Fatal(err)
	}
	renewed := editor.Catalog().VHost("v")
	if !old.keys.Fits(renewed) {
		t.Error("the keys do not fit after a renewal")
	}
	makeAnew(t, editor, "v", true)
	next := editor.Catalog().VHost("v")
	if err := old.keys.open(ctx, s, renewed.Keys); err != nil || old.keys.Fits(next) {
		t.Errorf("the old keys fit the next vhost, or: %v", err)
	}
	if p, err := pairs.Of(editor.Catalog().VHost("v")); err != nil || !p.keys.Fits(next) {
		t.Errorf("the pair has the old keys, or: %v", err)
	}
	if _, err := pairs.Of(renewed); err == nil {
		t.Error("what was routed in the old vhost is sealed for the next")
	}
}
