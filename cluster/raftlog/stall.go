package raftlog

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// A leader applies nothing before it is on its own disk, so a group is as slow as its leader's disk. Members tell each other the lag of their
// disks with heartbeats and their answers, and a leader whose disk stalls, or is slow for long, hands over if a majority has much quicker ones.
// Otherwise it stays: a change would gain nothing, and slow confirms are better than none.
const (
	// stallTicks is the age of a write at which the disk stalls.
	stallTicks = electionTicks
	// hangTicks is the age at which it hangs. A leader then sends no heartbeats, so that it steps down and clients are told.
	hangTicks = uint64(10 * time.Second / tickEvery)
	// slowTicks is for how long a disk has to be much slower than another to count as slow, and as quick as the others to count so no more.
	slowTicks = int(10 * time.Second / tickEvery)
	// recentTicks is for how long a slow write keeps a member from replacing a leader. Saturated disks stall in turns, and none is the better
	// one for being quick just now. It is short, or a disk that has hung would keep the next that does in the lead.
	recentTicks = uint64(time.Second / tickEvery)
	// lagTicks is for how long it keeps a member from being given a lead for balance.
	lagTicks = uint64(10 * time.Second / tickEvery)
	// quietTicks is how often the log hears of a disk that stalls or is slow, at most.
	quietTicks = uint64(time.Minute / tickEvery)
)

// muchSlower compares the lags of two disks. The quickest write may end in the tick after the one in which it began.
func muchSlower(lag, than uint64) bool { return lag+1 >= 4*max(than, 1) }

// diskWatch knows how long writes take, here and on other nodes. All times are ticks. owner: worker, but for ended
type diskWatch struct {
	ended         atomic.Uint64 // writes
	seen          uint64        // of these
	writes        []write       // that have not ended as far as was seen
	now           uint64
	last          lagAt                  // of the newest write that has ended
	recent, worst lagAt                  // see report
	peers         map[uint64]heardReport // by node, as they said last
	strikes       int                    // for how long the disk was much slower than another, less the time for which it was not
	slow          bool                   // since that reached slowTicks, and until it is 0
	quiet         uint64                 // until when the log is not told again
}

// write is a round that waits for the disk.
type write struct {
	began  uint64
	synced bool // else it only waits for those before it
}

// lagAt is a lag, and when it was learned.
type lagAt struct{ lag, at uint64 }

// within returns the lag if it is no older than so many ticks, else 0.
func (l lagAt) within(ticks, now uint64) uint64 {
	if now > l.at+ticks {
		return 0
	}
	return l.lag
}

// report is what a node says of its disk: the longest lag within recentTicks, and within lagTicks.
type report struct{ recent, worst uint64 }

// heardReport is a report, and when it came.
type heardReport struct {
	report
	at uint64
}

// begin notes a write.
func (d *diskWatch) begin(synced bool) {
	d.forgetEnded() // on a broker that is alone nothing ticks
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

// remember keeps a lag if it is the longest of late.
func (d *diskWatch) remember(lag uint64) {
	if lag >= d.recent.within(recentTicks, d.now) {
		d.recent = lagAt{lag, d.now}
	}
	if lag >= d.worst.within(lagTicks, d.now) {
		d.worst = lagAt{lag, d.now}
	}
}

// outstanding is how many writes have not ended.
func (d *diskWatch) outstanding() int { return len(d.writes) - int(d.ended.Load()-d.seen) }

// age is that of the oldest write that has not ended.
func (d *diskWatch) age() uint64 {
	if len(d.writes) == 0 {
		return 0
	}
	return d.now - d.writes[0].began
}

func (d *diskWatch) stalls() bool { return d.age() >= stallTicks }
func (d *diskWatch) hangs() bool  { return d.age() >= hangTicks }

// lag is how long a write takes now.
func (d *diskWatch) lag() uint64 { return max(d.age(), d.last.within(lagTicks, d.now)) }

// report is what others are told.
func (d *diskWatch) report() report {
	recent := max(d.age(), d.recent.within(recentTicks, d.now))
	return report{recent, max(recent, d.worst.within(lagTicks, d.now))}
}

// hear notes the report in a heartbeat, or in the answer to one: see member.annotate. Versions that send none count as quick.
func (d *diskWatch) hear(beat *raftpb.Message) {
	recent := min(beat.GetLogTerm(), math.MaxUint32)
	d.peers[beat.GetFrom()] = heardReport{report{recent, max(recent, beat.GetIndex())}, d.now}
}

// tick lets so many ticks pass. A write that has held the worker up ends in the last of them.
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

// unfit reports whether members with much quicker disks should lead.
func (d *diskWatch) unfit() bool { return d.stalls() || d.slow }

// slowPeer reports whether it is a bad time to give another node a lead. Where writes stall, a change takes many seconds, also if they do everywhere.
func (d *diskWatch) slowPeer(node uint64) bool {
	return d.peers[node].worst >= stallTicks || muchSlower(d.peers[node].worst, d.report().worst)
}

// warning is what the log is to say of the disk now, if anything.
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

// yieldToQuicker has a leader whose disk is unfit hand over if a majority has much quicker ones. One of these has all that is committed.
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
		m.yield(quicker)
	}
}
