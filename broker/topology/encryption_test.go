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

// sentTwice has the next transaction arrive twice, as when etcd's leader changes before it has answered: it conflicts with itself.
func (s *etcdLike) sentTwice() {
	s.before = func(t meta.Txn) error {
		s.before = nil
		_, err := s.Memory.Commit(ctx, t, nil)
		return err
	}
}

// encryptedVHost makes a vhost whose keys are numbered from 1.
func (w *world) encryptedVHost(name string) {
	w.t.Helper()
	w.Encryption.NewKey = func(_ context.Context, _ string, has []VHostKey) (VHostKey, error) {
		return VHostKey{Number: uint32(len(has) + 1)}, nil
	}
	_, err := w.PutVHost(ctx, name, func(r *VHostRecord) { r.Encrypt = new(true) })
	w.must(err)
}

// TestAKeyThatIsSentTwiceIsAddedOnce: nodes never finish opening a vhost that lists a key twice, and never reseal it.
func TestAKeyThatIsSentTwiceIsAddedOnce(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.encryptedVHost("v")
		store.sentTwice()
		w.must(w.RenewVHostKey(ctx, "v"))
		if keys := w.Catalog().VHost("v").Keys; len(keys) != 2 {
			t.Errorf("the keys are %v", keys)
		}
	})
}

// TestADeletionThatIsSentTwiceDeletesTheMasterKey: otherwise the backups of the vhost stay readable.
func TestADeletionThatIsSentTwiceDeletesTheMasterKey(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.encryptedVHost("v")
		deleted := 0
		w.Encryption.Deleted = func(*VHost) { deleted++ }
		store.sentTwice()
		if existed, err := w.DeleteVHost(ctx, "v"); err != nil || !existed || deleted != 1 {
			t.Errorf("it existed: %t, master keys deleted: %d, %v", existed, deleted, err)
		}
	})
}
