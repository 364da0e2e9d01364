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

// etcd bounds its history by the number of revisions, not by their size. Its file never shrinks, and once it has reached the quota, an
// alarm rejects new pairs and leases until an operator disarms it. An embedded member has no operator, so it compacts, defragments and
// disarms by itself. That needs no lease, so a node that starts while etcd is full gets in afterwards.

// roomEvery is how often a member checks its size.
var roomEvery = 10 * time.Second

// roomTime bounds the requests of one check to the other members.
const roomTime = time.Minute

// diskSpare is how much disk space must stay free while defragmentation keeps two copies of the member's file.
const diskSpare = 256 << 20

// historyStep is by how many bytes the data grow in one step. Every key in the history stays in etcd's index, which is in memory, so only one
// or two steps are kept. A compaction goes through all data, so a step is at least a quarter of them.
const historyStep = 16 << 20

// Fractions of the quota.
const (
	historyMost = 1.0 / 8  // by how much the data may grow in one step
	fileMost    = 3.0 / 4  // a larger file is defragmented; below the doctor's warning threshold
	gainLeast   = 1.0 / 16 // but only if that frees this much: it blocks the member
)

// quotaKeeper keeps a member within its quota. owner: the goroutine of keep
type quotaKeeper struct {
	server *etcdserver.EtcdServer
	quota  float64
	disk   func() (vfs.DiskUsage, error) // of the disk with the member's file
	logger zerolog.Logger

	revision  int64   // at the last check: healthy watches have reached it
	stepBegan int64   // the revision at which the current step began; 0: before the member started
	least     float64 // minimum of bytes in use during this step
}

// keep calls maintain periodically, until ctx ends.
func (r *quotaKeeper) keep(ctx context.Context, every time.Duration) {
	for next := time.Tick(every); ; {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
		if err := r.maintain(ctx); err != nil && ctx.Err() == nil {
			r.logger.Warn().Err(err).Msg("no room was made in the embedded etcd; it is tried again")
		}
	}
}

// maintain compacts, defragments and disarms alarms, as needed.
func (r *quotaKeeper) maintain(ctx context.Context) error {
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

// defragment rewrites the member's file alongside the old one. That must not fill the disk: the node's messages are stored there too, and a
// failed write of those ends the process.
func (r *quotaKeeper) defragment(file, used uint64) error {
	if disk, err := r.disk(); err == nil && disk.TotalBytes > 0 && disk.AvailBytes < used+diskSpare {
		return fmt.Errorf("its file is nearly as large as its quota; to rewrite it, free %d MB more on its disk", (used+diskSpare-disk.AvailBytes)/1e6+1)
	}
	r.logger.Info().Uint64("bytes", file).Uint64("used", used).Msg("the embedded etcd is defragmented")
	return r.server.Defragment()
}

// sizes returns the size of the member's file, and how many of its bytes are in use.
func (r *quotaKeeper) sizes() (file, used float64) {
	b := r.server.Backend()
	return float64(b.Size()), float64(b.SizeInUse())
}

// compact drops history, on all members: up to the last check if it may be very large or space is short, else all but the last step.
func (r *quotaKeeper) compact(ctx context.Context) error {
	upTo := r.revision
	r.revision = r.server.KV().Rev()
	_, used := r.sizes()
	r.least = min(r.least, used)
	switch grown := used - r.least; {
	case upTo == 0:
		return nil
	case grown >= historyMost*r.quota || used >= fileMost*r.quota || len(r.alarms()) > 0:
	case grown >= max(historyStep, r.least/4):
		upTo = r.stepBegan
	default:
		return nil
	}
	if upTo > 0 {
		_, err := r.server.Compact(ctx, &etcdserverpb.CompactionRequest{Revision: upTo, Physical: true})
		if err != nil && !errors.Is(err, mvcc.ErrCompacted) { // another member was faster, or nothing has changed
			return err
		}
	}
	r.least, r.stepBegan = math.Inf(1), r.revision
	return nil
}

// alarms returns the NOSPACE alarms of all members.
func (r *quotaKeeper) alarms() []*etcdserverpb.AlarmMember {
	return slices.DeleteFunc(r.server.Alarms(), func(a *etcdserverpb.AlarmMember) bool { return a.Alarm != etcdserverpb.AlarmType_NOSPACE })
}

// disarm clears the alarms once this member has space. It also clears those of other members, which may be down: one that is still full
// raises its alarm again.
func (r *quotaKeeper) disarm(ctx context.Context) error {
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
