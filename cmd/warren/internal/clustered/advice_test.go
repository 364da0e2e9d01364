package clustered

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/store/meta"
)

func TestARefusalOfEtcdNamesTheSettings(t *testing.T) {
	n := newNode(Options{Prefix: "/prod/"})
	for refusal, want := range map[error]string{
		rpctypes.ErrAuthFailed: "etcd_password", rpctypes.ErrPermissionDenied: "/prod/ (etcd_prefix)", etcdmeta.ErrIdentity: "etcd_tls",
	} {
		if err := n.retryEtcd(t.Context(), func() error { return refusal }); !errors.Is(err, refusal) || !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
	}
}

func TestANodeThatWaitsForEtcdSaysWhyItCannotConnect(t *testing.T) {
	var log strings.Builder
	n := newNode(Options{Endpoints: []string{"https://127.0.0.1"}, Logger: zerolog.New(&log)})
	next := context.DeadlineExceeded
	err := n.retryEtcd(t.Context(), func() (err error) {
		err, next = next, nil
		return err
	})
	if err != nil || !strings.Contains(log.String(), "missing port") {
		t.Errorf("%v: %s", err, log.String())
	}
}

func TestANodeThatWaitsForAFullEtcdSaysSoOnce(t *testing.T) {
	var log strings.Builder
	n, attempts := newNode(Options{Logger: zerolog.New(&log)}), 0
	err := n.retryEtcd(t.Context(), func() error {
		if attempts++; attempts > 2 {
			return nil
		}
		return fmt.Errorf("%w: %w", meta.ErrUnavailable, rpctypes.ErrNoSpace)
	})
	if err != nil || strings.Count(log.String(), "waits for room") != 1 {
		t.Errorf("%v: %s", err, log.String())
	}
}
