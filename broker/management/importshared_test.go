package management

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/store/meta"
)

// etcd is metadata that other nodes have too.
type etcd struct {
	meta.Store
	away, othersSilent atomic.Bool
}

// Commit implements meta.Store.
func (e *etcd) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if e.away.Load() {
		return 0, meta.ErrUnavailable
	}
	return e.Store.Commit(ctx, t, durable)
}

// Newest implements topology.Others.
func (*etcd) Newest(context.Context) error { return nil }

// Spread implements topology.Others.
func (e *etcd) Spread(context.Context, int64, bool) error {
	if e.othersSilent.Load() {
		return errors.New("too many nodes do not answer")
	}
	return nil
}

// TestAnImportSkipsOnlyWhatIsThereForSure: not what other nodes may lack, nor what a deletion without an answer may still remove.
func TestAnImportSkipsOnlyWhatIsThereForSure(t *testing.T) {
	for kind, file := range map[string]string{"queues": `{"queues":[{"name":"a"}]}`, "exchanges": `{"exchanges":[{"name":"a","type":"fanout"}]}`} {
		t.Run(kind, func(t *testing.T) {
			w := newWorld(t)
			w.Editor.Others = w.etcd
			importing := func(status int, while string) {
				if got := w.as("guest", "POST", "/definitions/%2F", file); got.status != status {
					t.Errorf("%s: %d %s", while, got.status, got.body)
				}
			}
			w.etcd.othersSilent.Store(true)
			importing(503, "other nodes are silent")
			importing(503, "they still are")
			w.etcd.othersSilent.Store(false)
			w.etcd.away.Store(true)
			importing(204, "it is there, and etcd is away")
			w.do(503, "DELETE", "/"+kind+"/%2F/a", "")
			importing(503, "its deletion has no answer")
			w.etcd.away.Store(false)
			importing(204, "etcd is back")
		})
	}
}
