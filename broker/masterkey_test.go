package broker_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/sealing"
)

// deletingKeys is a key service that takes its time to delete a key, and refuses a number of attempts.
type deletingKeys struct {
	sealing.Service
	takes    time.Duration
	refusals int
	deleted  atomic.Bool
}

func (s *deletingKeys) Delete(ctx context.Context, _ string) error {
	if s.refusals--; s.refusals >= 0 {
		return errors.New("the service is sealed")
	}
	select {
	case <-time.After(s.takes):
		s.deleted.Store(true)
	case <-ctx.Done():
	}
	return ctx.Err()
}

// TestAStopDeletesTheMasterKeyOfADeletedVHost if the service answers, since no later start knows of it. Otherwise the log says so.
func TestAStopDeletesTheMasterKeyOfADeletedVHost(t *testing.T) {
	for name, c := range map[string]struct {
		takes    time.Duration
		refusals int
		deleted  bool
	}{
		"the request is on its way": {takes: time.Second, deleted: true},
		"the service is back":       {takes: time.Second, refusals: 1, deleted: true},
		"the service still refuses": {refusals: 2},
		"the service is silent":     {takes: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				keys := &deletingKeys{takes: c.takes, refusals: c.refusals}
				var log strings.Builder
				logger := zerolog.New(zerolog.SyncWriter(&log))
				b := start(t, encrypted, func(c *broker.Config) {
					keys.Service, c.Encryption.Service, c.NoClients, c.Logger = c.Encryption.Service, keys, true, &logger
				})
				if _, err := b.Editor().DeleteVHost(t.Context(), "/"); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if err := b.Close(); err != nil {
					t.Fatal(err)
				}
				warned := strings.Contains(log.String(), "delete it in the key service")
				if keys.deleted.Load() != c.deleted || warned == c.deleted || strings.Contains(log.String(), "did not end in time") {
					t.Errorf("deleted: %v, want %v; the log has\n%s", keys.deleted.Load(), c.deleted, &log)
				}
			})
		})
	}
}
