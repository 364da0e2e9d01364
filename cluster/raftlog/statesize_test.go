package raftlog

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// Each entry of a growing machine takes growthMs and adds growthBytes. A snapshot takes a twentieth of the time that its bytes took.
const (
	growthMs    = 5
	growthBytes = 100 << 10
)

// growing is a machine like one with a fanout: short entries make its state large. One that is not a 0 empties it.
type growing struct {
	burstLog
	clock     *atomic.Int64
	measuring int64 // milliseconds that its snapshots have taken
	frozenMs  int64 // how long the process stands still in the next one
}

func (m *growing) Apply(list []oplog.Entry) {
	if list[0].Batches[0].Data[0] == 0 {
		m.clock.Add(growthMs)
		m.state = append(m.state, make([]byte, growthBytes)...)
	} else {
		m.state = nil
	}
	m.burstLog.Apply(list)
}

func (m *growing) Snapshot(w io.Writer) error {
	ms := int64(len(m.state) / growthBytes * growthMs / 20)
	m.clock.Add(ms + m.frozenMs)
	m.measuring, m.frozenMs = m.measuring+ms, 0
	return m.burstLog.Snapshot(w)
}

// startGrowing opens two such groups on a disk with so much free.
func startGrowing(t *testing.T, free uint64) (*node, []*growing) {
	t.Helper()
	disk := &smallDisk{FS: vfs.NewMem()}
	disk.free.Store(free)
	n := start(t, disk, neverDue)
	t.Cleanup(n.stop)
	var groups []*growing
	for id := range uint64(2) {
		m := &growing{applied: make(chan struct{}, 1), clock: &n.now}
		m.log = n.open(id+1, m)
		groups = append(groups, m)
	}
	return n, groups
}

func (m *growing) apply(t *testing.T, command byte) {
	t.Helper()
	must(t, m.log.Propose(oplog.Batch{Data: []byte{command}}))
	<-m.applied
	synctest.Wait()
}

// TestTheRoomForSnapshotsFollowsGrowingStates on a disk that is filling, at a small cost. A purge frees it, although that is no work.
func TestTheRoomForSnapshotsFollowsGrowingStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries = 200
		n, groups := startGrowing(t, ampleRoom)
		for i := range uint64(entries) {
			groups[0].apply(t, 0)
			groups[1].apply(t, 0)
			state := (i + 1) * growthBytes // of each, and no snapshot has any of it
			if least, ample := n.host.SnapshotRoom(); i >= watchMs/growthMs && (ample != 5*state || least <= 4*state || least >= ample) {
				t.Fatalf("%d to %d bytes for two states of %d", least, ample, state)
			}
		}
		if spent := groups[0].measuring; spent > 2*entries*growthMs/retryShare {
			t.Errorf("measuring took %d ms, and the work %d", spent, entries*growthMs)
		}
		groups[0].apply(t, 1)
		groups[1].apply(t, 1)
		n.now.Add(entries * growthMs)
		n.host.FreeSpace()
		synctest.Wait()
		if _, ample := n.host.SnapshotRoom(); ample > 0 {
			t.Errorf("%d bytes for empty states", ample)
		}
	})
}

func TestAStateIsNotMeasuredOnAnEmptyDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, groups := startGrowing(t, 4*ampleRoom)
		for range 100 {
			groups[0].apply(t, 0)
		}
		if groups[0].written > 0 {
			t.Error("it is measured")
		}
	})
}

// TestAFreezeDoesNotPutOffTheNextMeasurement for ten times as long: the alarm would outlast a purge by as much.
func TestAFreezeDoesNotPutOffTheNextMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, groups := startGrowing(t, ampleRoom)
		m := groups[0]
		for m.frozenMs = time.Hour.Milliseconds(); m.frozenMs > 0; {
			m.apply(t, 0)
		}
		m.apply(t, 1)
		n.now.Add(time.Second.Milliseconds())
		n.host.FreeSpace()
		synctest.Wait()
		if _, ample := n.host.SnapshotRoom(); ample > 0 {
			t.Errorf("%d bytes for an empty state", ample)
		}
	})
}
