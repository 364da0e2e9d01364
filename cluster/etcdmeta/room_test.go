package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/warrenmq/warren/store/meta"
)

const smallQuota = 16 << 20

var largeValue = strings.Repeat("x", 150<<10) // as an hour of usage with a thousand accounts

// smallServer has a small quota. It looks at its size only when the test calls look.
func smallServer(t *testing.T) (s *server, look func()) {
	t.Helper()
	usual := roomEvery
	t.Cleanup(func() { roomEvery = usual })
	roomEvery = time.Hour
	s = newServer(t)
	s.stop()
	s.options.Quota = smallQuota
	s.start()
	r := s.room(1 << 40)
	return s, func() {
		t.Helper()
		if err := r.maintain(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// room keeps the server within the small quota, on a disk that has so many bytes free.
func (s *server) room(free uint64) *quotaKeeper {
	disk := func() (vfs.DiskUsage, error) { return vfs.DiskUsage{AvailBytes: free, TotalBytes: 1 << 40}, nil }
	return &quotaKeeper{server: s.running.server.Server, quota: smallQuota, disk: disk, logger: zerolog.Nop()}
}

// fillUp writes pairs of these keys until etcd is full, and gives how many it has written.
func (n *node) fillUp(key func(int) string) int {
	n.t.Helper()
	for i := 0; ; i++ {
		_, err := n.Commit(n.t.Context(), meta.Txn{Ops: []meta.Op{put(key(i), largeValue)}}, nil)
		if errors.Is(err, rpctypes.ErrNoSpace) && strings.Contains(err.Error(), "etcd is full") {
			return i
		}
		if err != nil {
			n.t.Fatal(err)
		}
	}
}

// TestHistoryDoesNotFillAMember, though it has far fewer revisions than etcd keeps.
func TestHistoryDoesNotFillAMember(t *testing.T) {
	s, look := smallServer(t)
	a := s.open(Options{})
	for i := range 3 * smallQuota / len(largeValue) {
		a.commit(meta.Txn{Ops: []meta.Op{put(fmt.Sprint(i), largeValue), remove(fmt.Sprint(i - 10))}})
		if i%5 == 0 {
			look()
		}
	}
}

// TestHistoryStaysSmallFarBelowTheQuota: each deleted key in it takes memory. The newest part stays, for watches that lag.
func TestHistoryStaysSmallFarBelowTheQuota(t *testing.T) {
	s := newServer(t)
	a := s.open(Options{Timeout: time.Minute})
	r := s.room(1 << 40)
	r.quota = 8 << 30
	kept := func(revision int64) bool {
		_, err := r.server.KV().Range(t.Context(), []byte("any"), nil, mvcc.RangeOptions{Rev: revision})
		return !errors.Is(err, mvcc.ErrCompacted)
	}
	var revisions []int64
	for mib := range 72 {
		revisions = append(revisions, a.commit(meta.Txn{Ops: []meta.Op{put(fmt.Sprint(mib), strings.Repeat("x", 1<<20)), remove(fmt.Sprint(mib - 1))}}))
		r.server.Backend().ForceCommit()
		if err := r.maintain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !kept(revisions[max(0, mib-8)]) {
			t.Fatalf("of %d MiB of history, less than 8 are left", mib)
		}
		if mib >= 48 && kept(revisions[mib-48]) {
			t.Fatalf("of %d MiB of history, 48 are left", mib)
		}
	}
}

// TestAMemberThatStartsFullMakesRoom without anybody's help, so that its node gets a lease.
func TestAMemberThatStartsFullMakesRoom(t *testing.T) {
	s, _ := smallServer(t)
	a := s.open(Options{})
	a.fillUp(func(int) string { return "same" })
	s.stop()
	roomEvery = 10 * time.Millisecond
	s.start()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := retry(ctx, roomEvery, "taking a lease", func(ctx context.Context) (bool, error) {
		err := a.grant(ctx, time.Second)
		return err == nil, err
	}); err != nil {
		t.Fatal(err)
	}
	a.commit(meta.Txn{Ops: []meta.Op{put("same", largeValue)}})
}

// TestAMemberDoesNotFillItsDiskToMakeRoom: it says what it needs, and goes on when that is there.
func TestAMemberDoesNotFillItsDiskToMakeRoom(t *testing.T) {
	s, look := smallServer(t)
	a := s.open(Options{})
	a.fillUp(func(int) string { return "same" })
	r := s.room(diskSpare)
	before, _ := r.sizes()
	var err error
	// The first check only notes how far the history reaches, and etcd counts freed pages some time after a compaction.
	for end := time.Now().Add(20 * time.Second); err == nil && time.Now().Before(end); {
		err = r.maintain(t.Context())
	}
	if after, _ := r.sizes(); after < before || err == nil || !strings.Contains(err.Error(), "MB more on its disk") {
		t.Errorf("the file had %.0f bytes, and has %.0f: %v", before, after, err)
	}
	look() // the first check above may have failed already, and then nothing is compacted yet
	look()
	a.commit(meta.Txn{Ops: []meta.Op{put("same", largeValue)}})
}

// TestAMemberFullOfPairsHasRoomOnceSomeAreDeleted. Until then leases are renewed, and nothing new is taken.
func TestAMemberFullOfPairsHasRoomOnceSomeAreDeleted(t *testing.T) {
	s, look := smallServer(t)
	a := s.open(Options{})
	// Free pages count against the quota too, and their number depends on when etcd commits. A look that frees them makes room for more pairs.
	fit, written := smallQuota/len(largeValue), 0
	for more := 1; more > 0; written += more {
		more = a.fillUp(func(i int) string { return fmt.Sprint(written + i) })
		if more > 0 && written >= fit {
			t.Fatalf("%d pairs fit; it had %d, and took %d more", fit, written, more)
		}
		look()
		look()
	}
	if written < fit*3/4 {
		t.Errorf("%d pairs fit, and it takes only %d", fit, written)
	}
	if err := a.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i := range written / 2 {
		a.commit(meta.Txn{Ops: []meta.Op{remove(fmt.Sprint(i))}})
	}
	for range 3 {
		look()
	}
	a.commit(meta.Txn{Ops: []meta.Op{put("new", largeValue)}})
}
