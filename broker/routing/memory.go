package routing

import (
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Headers read by exchanges that have a hidden queue.
const (
	headerDelay   = "x-delay"
	headerKey     = "x-deduplication-header"
	headerTTL     = "x-cache-ttl"
	headerNoStore = "x-recent-history-no-store"
)

// hold routes a message to an exchange's hidden queue where needed. It reports whether the walk ends there, without following the
// exchange's bindings.
func (w *walk) hold(x *topology.Exchange) bool {
	w.route.Kept, w.route.Held = false, true
	switch x.Remembering() {
	case matching.Delays:
		if _, delayed := Delay(w.m.Headers); !delayed || w.m.Due {
			return false
		}
		w.route.Delays = true
	case matching.Deduplicates: // messages without a key are queued too, so that they do not overtake keyed ones
		if w.m.Through || w.wouldLoop(x) {
			return false
		}
		if bindsQueue(x) || leadsToQueue(w.v, x, *w.m) {
			w.route.Unroutable = false
		} else if w.leadsNowhere(x) { // its key would have a second attempt dropped
			return true
		}
		w.route.Relays = true
	case matching.Remembers:
		if value, ok := w.m.Headers.Lookup(headerNoStore); ok {
			if noStore, _ := value.Bool(); noStore {
				return false
			}
		}
		w.route.add(x.Memory.Target, &w.queues)
		return false
	}
	w.route.add(x.Memory.Target, &w.queues)
	return true
}

// bindsQueue reports whether a queue is bound directly to an exchange.
func bindsQueue(x *topology.Exchange) bool {
	for e := range x.Outgoing {
		if !e.ToExchange {
			return true
		}
	}
	return false
}

// leadsNowhere reports whether not even a hidden queue could get the message from a deduplicating exchange, or from its alternate exchange.
func (w *walk) leadsNowhere(x *topology.Exchange) bool {
	ahead := *w.m
	ahead.Through, ahead.Undecided = true, true
	return Find(w.v, x, &ahead).Empty()
}

// wouldLoop reports whether a message would loop for ever if x held it: it has no deduplication key, and x leads back to the exchange that
// released it. A walk tracks the visited exchanges, but a held message does not.
func (w *walk) wouldLoop(x *topology.Exchange) bool {
	if w.m.Released == "" {
		return false
	}
	if value, ok := w.m.Headers.Lookup(headerKey); ok && dedupKey(value) != nil {
		return false
	}
	return w.v.Downstream(x.Name)[w.m.Released]
}

// delayMax is the longest x-delay, in milliseconds: a hundred years.
const delayMax = 100 * 365 * 24 * 3600 * 1000

// Delay reads a message's x-delay, in milliseconds. ok is false if it has no valid delay.
func Delay(headers protocol.RawTable) (ms uint64, ok bool) {
	value, given := headers.Lookup(headerDelay)
	if !given {
		return 0, false
	}
	n, ok := number(value)
	if !ok || n <= 0 {
		return 0, false
	}
	return uint64(min(n, delayMax)), true
}

// Hold stores in a message the delay or cache TTL that the hidden queues on its route need. old means that format.V3 is not in force.
func (r *Route) Hold(m *message.Message, old bool) {
	if !r.Held {
		return
	}
	headers, _ := protocol.Properties(m.Props).Headers()
	m.Flags &^= message.FlagDelay | message.FlagDelayOnly // they were set for another exchange
	m.Hold(HeldFor(headers, r.Delays))
	if _, delayed := Delay(headers); delayed && r.Delays && !old {
		m.Flags |= message.FlagDelayOnly
	}
}

// HeldFor returns, in milliseconds, how long a delaying exchange holds a message or a deduplicating one caches its key; 0: the exchange's default.
func HeldFor(headers protocol.RawTable, delays bool) uint64 {
	if ms, delayed := Delay(headers); delayed && delays {
		return ms
	}
	return cacheTTL(headers)
}

// cacheTTL reads how long a message's key is to be cached, in milliseconds; 0: the exchange's default.
func cacheTTL(headers protocol.RawTable) uint64 {
	value, _ := headers.Lookup(headerTTL)
	n, _ := number(value)
	return uint64(max(n, 0))
}

// number reads an integer from an integer, float or string value.
func number(value protocol.RawValue) (int64, bool) {
	if n, ok := value.Int(); ok {
		return n, true
	}
	if f, ok := value.Float(); ok {
		return int64(f), f > -1<<62 && f < 1<<62
	}
	text, _ := value.Bytes()
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil
}
