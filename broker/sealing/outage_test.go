package sealing

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

// freezing is a service that can stop answering.
type freezing struct {
	Service
	frozen bool
}

func (f *freezing) Lasts() time.Duration { return 10 * time.Hour }

func (f *freezing) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if f.frozen {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.Service.Unwrap(ctx, vhost, wrapped, by)
}

// TestAnOpenVHostDoesNotWaitForAFrozenService again and again when its keys have changed, and never longer than the caller wants.
func TestAnOpenVHostDoesNotWaitForAFrozenService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &freezing{Service: masterOf(t, 1)}
		editor := encryptedVHosts(t, s, "v")
		k := New(Env{Service: s, Catalog: editor.Catalog})
		look := func() { k.look(t.Context(), map[string]time.Time{}) }
		takes := func(most time.Duration) Pair {
			began := time.Now()
			p, err := k.Pairs().Of(editor.Catalog().VHost("v"))
			if took := time.Since(began); err != nil || took > most {
				t.Errorf("the keys take %v, want %v: %v", took, most, err)
			}
			return p
		}
		look()
		if err := editor.RenewVHostKey(t.Context(), "v"); err != nil {
			t.Fatal(err)
		}
		s.frozen = true
		go look()
		synctest.Wait()
		takes(askTime)
		time.Sleep(time.Minute)
		takes(0)
		s.frozen = false
		look()
		if sealedWith(record(sampleMessage(1), takes(0).Sealer, 7)) != editor.Catalog().VHost("v").Keys[1].Number {
			t.Error("the service is back, and the new key is not used")
		}
	})
}

// TestAVHostThatWillBeClosedIsReported while there is time to renew a token.
func TestAVHostThatWillBeClosedIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := &freezing{Service: masterOf(t, 1)}, &strings.Builder{}
		k := New(Env{Service: s, Catalog: encryptedVHosts(t, s, "v").Catalog, Logger: zerolog.New(log)})
		for _, s.frozen = range []bool{false, true, true, false} {
			k.look(t.Context(), map[string]time.Time{})
			if state := k.States()[0]; state.Err != nil || (state.Closing != nil) != s.frozen {
				t.Errorf("frozen: %t, and the state is %+v", s.frozen, state)
			}
			time.Sleep(2 * time.Hour)
		}
		if strings.Count(log.String(), "will be closed") != 1 {
			t.Errorf("the log has %q", log)
		}
	})
}
