//go:build !noetcd

package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
)

// etcd bounds its history by the number of revisions, not by their size. Its file never shrinks, and once that has reached the quota, an
// alarm refuses new pairs and leases until somebody lifts it. Nobody administers an embedded member, so it does all of that itself. It needs
// no lease for it: a node that starts while etcd is full gets in afterwards.

// roomEvery is how often a member looks at its size.
var roomEvery = 10 * time.Second

// roomTime bounds what a look asks of the other members.
const roomTime = time.Minute

// diskSpare is what has to stay free on the disk while the member's file is there twice.
const diskSpare = 256 << 20

// Parts of the quota.
const (
	historyMost = 1.0 / 8  // by how much the data may grow between two compactions
	fileMost    = 3.0 / 4  // a larger file is rewritten; below the part at which the doctor warns
	gainLeast   = 1.0 / 16 // if that frees this much: the member answers nobody meanwhile
)

// room keeps a member within its quota. owner: the goroutine of keep
type room struct {
	server *etcdserver.EtcdServer
	quota  float64
	disk   func() (vfs.DiskUsage, error) // on which its file lies
	logger zerolog.Logger

	revision int64   // at the last look: watches that are well have come so far
	least    float64 // bytes in use, since the last compaction
}

// keep looks from time to time, until ctx ends.
func (r *room) keep(ctx context.Context, every time.Duration) {
	for next := time.Tick(every); ; {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
		if err := r.look(ctx); err != nil && ctx.Err() == nil {
			r.logger.Warn().Err(err).Msg("no room was made in the embedded etcd; it is tried again")
		}
	}
}

// look does what is needed now.
func (r *room) look(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roomTime)
	defer cancel()
	err := r.compact(ctx)
	if err != nil {
		return err
	}
	if file, used := r.sizes(); file > fileMost*r.quota && file-used > gainLeast*r.quota {
		err = r.defragment(uint64(file), uint64(used))
	}
	return errors.Join(err, r.disarm(ctx))
}

// defragment writes the member's file anew, beside the old one. That must not fill the disk: the node's messages lie there too, and a write
// of those that fails ends the process.
func (r *room) defragment(file, used uint64) error {
	if disk, err := r.disk(); err == nil && disk.AvailBytes < used+diskSpare {
		return fmt.Errorf("its file is nearly as large as its quota; to rewrite it, free %d MB more on its disk", (used+diskSpare-disk.AvailBytes)/1e6+1)
	}
	r.logger.Info().Uint64("bytes", file).Uint64("used", used).Msg("the embedded etcd is defragmented")
	return r.server.Defragment()
}

// sizes are the bytes of the member's file, and those of them that are in use.
func (r *room) sizes() (file, used float64) {
	b := r.server.Backend()
	return float64(b.Size()), float64(b.SizeInUse())
}

// compact drops the history up to the last look, on all members, if it may be large or room is short.
func (r *room) compact(ctx context.Context) error {
	upTo := r.revision
	r.revision = r.server.KV().Rev()
	_, used := r.sizes()
	r.least = min(r.least, used)
	if upTo == 0 || used-r.least < historyMost*r.quota && used < fileMost*r.quota && len(r.alarms()) == 0 {
		return nil
	}
	_, err := r.server.Compact(ctx, &etcdserverpb.CompactionRequest{Revision: upTo, Physical: true})
	if err != nil && !errors.Is(err, mvcc.ErrCompacted) { // another member was faster, or nothing has changed
		return err
	}
	r.least = math.Inf(1)
	return nil
}

// alarms are those of members that had no room.
func (r *room) alarms() []*etcdserverpb.AlarmMember {
	return slices.DeleteFunc(r.server.Alarms(), func(a *etcdserverpb.AlarmMember) bool { return a.Alarm != etcdserverpb.AlarmType_NOSPACE })
}

// disarm lifts the alarms once this member has room. It lifts those of others too, which may be down: one that is still full raises its own again.
func (r *room) disarm(ctx context.Context) error {
	if file, _ := r.sizes(); file > (1-gainLeast)*r.quota {
		return nil
	}
	for _, a := range r.alarms() {
		if _, err := r.server.Alarm(ctx, &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID, Alarm: a.Alarm}); err != nil {
			return err
		}
		r.logger.Info().Msg("the embedded etcd has room, and takes changes again")
	}
	return nil
}
