package raftlog

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// A leader applies nothing before it is on its own disk, so a group is as slow as its leader's disk. Members report the lag of their disks
// in heartbeats and heartbeat responses. A leader whose disk stalls, or is slow for long, hands over if a majority has much faster disks.
// Otherwise it stays: a change would gain nothing, and slow confirms are better than none.
const (
	// stallTicks is the age of a pending write at which the disk counts as stalled.
	stallTicks = electionTicks
	// hangTicks is the age at which the disk counts as hung. A leader then sends no heartbeats, so that it steps down and clients are notified.
	hangTicks = uint64(10 * time.Second / tickEvery)
	// slowTicks is for how long a disk must be much slower than another to count as slow, and for how long it must then keep up to recover.
	slowTicks = int(10 * time.Second / tickEvery)
	// recentTicks is for how long a slow write keeps a member from replacing a leader. Saturated disks stall in turns, and one is not
	// better for being fast at this moment. The time is short, or a disk that has hung earlier would keep the next one that hangs in the
	// lead.
	recentTicks = uint64(time.Second / tickEvery)
	// lagTicks is for how long a slow write keeps a member from being made leader for balancing.
	lagTicks = uint64(10 * time.Second / tickEvery)
	// quietTicks is the minimum interval between log warnings about a stalled or slow disk.
	quietTicks = uint64(time.Minute / tickEvery)
)

// muchSlower compares the lags of two disks. Even the fastest write may end in the tick after the one in which it began.
func muchSlower(lag, than uint64) bool { return lag+1 >= 4*max(than, 1) }

// diskWatch tracks write latency, here and on other nodes. All times are ticks. owner: worker, except for ended
type diskWatch struct {
	ended         atomic.Uint64 // number of finished writes
	seen          uint64        // of these, how many forgetEnded has processed
	writes        []write       // not yet seen to have ended
	now           uint64
	last          lagAt                  // of the newest write that has ended
	recent, worst lagAt                  // see report
	peers         map[uint64]heardReport // by node, their latest reports
	strikes       int                    // ticks in which the disk was much slower than another, minus those in which it was not
	slow          bool                   // set when strikes reaches slowTicks, cleared at 0
	quiet         uint64                 // no further warning is logged until then
}

// write is a round that waits for the disk.
type write struct {
	began  uint64
	synced bool // otherwise it only waits for earlier writes
}

// lagAt is a lag, and the tick at which it was measured.
type lagAt struct{ lag, at uint64 }

// within returns the lag if it is at most this many ticks old, otherwise 0.
func (l lagAt) within(ticks, now uint64) uint64 {
	if now > l.at+ticks {
		return 0
	}
	return l.lag
}

// report is a node's report on its disk: the longest lag within recentTicks, and within lagTicks.
type report struct{ recent, worst uint64 }

// heardReport is a peer's report, and when it arrived.
type heardReport struct {
	report
	at uint64
}

// begin records the start of a write.
func (d *diskWatch) begin(synced bool) {
	d.forgetEnded() // a single broker has no ticks
	d.writes = append(d.writes, write{d.now, synced})
}

func (d *diskWatch) forgetEnded() {
	n := int(d.ended.Load() - d.seen)
	if oldest := slices.IndexFunc(d.writes[:n], func(w write) bool { return w.synced }); oldest >= 0 {
		d.last = lagAt{d.now - d.writes[oldest].began, d.now}
		d.remember(d.last.lag)
	}
	d.writes, d.seen = slices.Delete(d.writes, 0, n), d.seen+uint64(n)
}

// remember records a lag if it is the longest in its window.
func (d *diskWatch) remember(lag uint64) {
	if lag >= d.recent.within(recentTicks, d.now) {
		d.recent = lagAt{lag, d.now}
	}
	if lag >= d.worst.within(lagTicks, d.now) {
		d.worst = lagAt{lag, d.now}
	}
}

// outstanding returns the number of unfinished writes.
func (d *diskWatch) outstanding() int { return len(d.writes) - int(d.ended.Load()-d.seen) }

// age returns the age of the oldest unfinished write.
func (d *diskWatch) age() uint64 {
	if len(d.writes) == 0 {
		return 0
	}
	return d.now - d.writes[0].began
}

func (d *diskWatch) stalls() bool { return d.age() >= stallTicks }
func (d *diskWatch) hangs() bool  { return d.age() >= hangTicks }

// lag returns the current write latency.
func (d *diskWatch) lag() uint64 { return max(d.age(), d.last.within(lagTicks, d.now)) }

// report returns the report for other nodes.
func (d *diskWatch) report() report {
	recent := max(d.age(), d.recent.within(recentTicks, d.now))
	return report{recent, max(recent, d.worst.within(lagTicks, d.now))}
}

// hear records the report in a heartbeat or its response: see member.annotate. Versions that send none count as fast.
func (d *diskWatch) hear(beat *raftpb.Message) {
	recent := min(beat.GetLogTerm(), math.MaxUint32)
	d.peers[beat.GetFrom()] = heardReport{report{recent, max(recent, beat.GetIndex())}, d.now}
}

// tick advances the time by passed ticks. A write that has blocked the worker is taken to end in the last of them.
func (d *diskWatch) tick(passed uint64) {
	d.now += passed - 1
	d.forgetEnded()
	d.now++
	lag, behind := d.lag(), false
	for node, peer := range d.peers {
		if d.now > peer.at+electionTicks {
			delete(d.peers, node)
		} else if muchSlower(lag, peer.recent) {
			behind = true
		}
	}
	if !behind {
		d.strikes = max(d.strikes-1, 0)
	} else if len(d.writes) > 0 || d.now <= d.last.at+electionTicks { // one slow write before a pause does not make a slow disk
		d.strikes = min(d.strikes+1, slowTicks)
	}
	d.slow = d.strikes == slowTicks || d.slow && d.strikes > 0
}

// unfit reports whether members with much faster disks should lead.
func (d *diskWatch) unfit() bool { return d.stalls() || d.slow }

// slowPeer reports whether it is a bad time to transfer leadership to a node. If writes stall there, a transfer takes many seconds, even if
// they stall everywhere.
func (d *diskWatch) slowPeer(node uint64) bool {
	return d.peers[node].worst >= stallTicks || muchSlower(d.peers[node].worst, d.report().worst)
}

// warning returns the warning about the disk that is due for the log; "" if none is.
func (d *diskWatch) warning() string {
	if !d.unfit() || d.now < d.quiet {
		return ""
	}
	d.quiet = d.now + quietTicks
	if d.stalls() {
		return "the disk has not finished a write for half a second"
	}
	return "the disk has been much slower than another node's for ten seconds"
}

// yieldToQuicker makes a leader whose disk is unfit hand over if a majority has much faster disks. One of that majority has all committed entries.
func (m *member) yieldToQuicker() {
	disk := &m.worker.disk
	if !disk.unfit() {
		return
	}
	quicker := slices.DeleteFunc(slices.Clone(m.log.conf.Voters), func(id uint64) bool {
		peer, known := disk.peers[id]
		return !known || !muchSlower(disk.lag(), peer.recent)
	})
	if len(quicker) > len(m.log.conf.Voters)/2 {
		m.handOver(quicker)
	}
}
