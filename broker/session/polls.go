package session

import "github.com/warrenmq/warren/broker/queue"

// polls counts a connection's basic.get requests by queue, to decide which may be answered ahead of the disk: see queue.Get.Early.
type polls map[uint64]poll

// poll is the counts for one queue.
type poll struct {
	answered int // requests, up to earlyFrom
	credit   int // requests that may go ahead before the next one waits for a sync
}

// pollsMax is how many queues are counted for. With one more, all counts start again.
const pollsMax = 256

// noteAnswer counts a request that a queue has answered.
func (p *polls) noteAnswer(id uint64) {
	one, known := (*p)[id]
	if *p == nil || !known && len(*p) >= pollsMax {
		*p = polls{}
	}
	one.answered = min(one.answered+1, earlyFrom)
	(*p)[id] = one
}

// next counts a new request. It reports whether the connection polls the queue often, and whether the request may go ahead of the disk.
// The first busy request does not, so the queue has recorded that later ones may.
func (p *polls) next(id uint64) (busy, ahead bool) {
	one := (*p)[id]
	if one.answered < earlyFrom {
		return false, false
	}
	if ahead = one.credit > 0; ahead {
		one.credit--
	} else {
		one.credit = queue.EarlyMax
	}
	(*p)[id] = one
	return true, ahead
}
