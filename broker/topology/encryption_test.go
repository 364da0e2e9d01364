package topology

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/store/meta"
)

// TestAMasterKeyOutlivesItsVHostOnTheDisk: until the deletion is there, a crash brings the vhost back with its messages.
func TestAMasterKeyOutlivesItsVHostOnTheDisk(t *testing.T) {
	for _, written := range []error{nil, errors.New("the disk has failed")} {
		synctest.Test(t, func(t *testing.T) {
			var deleted atomic.Bool
			w := newWorld(t, func(o *Options) {
				o.Encryption = Encryption{
					Always:  true,
					NewKey:  func(context.Context, string, []VHostKey) (VHostKey, error) { return VHostKey{Number: 1}, nil },
					Deleted: func(*VHost) { deleted.Store(true) },
				}
			})
			syncs := make(chan func(error), 1)
			w.memory.Persist = func(_ int64, _ []meta.Op, durable func(error)) { syncs <- durable }
			go func() { _, _ = w.DeleteVHost(ctx, "/") }()
			if synctest.Wait(); deleted.Load() {
				t.Error("the key is deleted while the disk has the vhost")
			}
			(<-syncs)(written)
			if synctest.Wait(); deleted.Load() != (written == nil) {
				t.Errorf("the disk says %v, and the key is deleted: %v", written, deleted.Load())
			}
		})
	}
}
