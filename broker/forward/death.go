package forward

import (
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// death is one dead-lettering of a message.
type death struct {
	queue    string
	reason   queue.Reason
	exchange string   // it was published to
	keys     []string // it was published with
	time     uint64   // seconds
}

// record returns a message's history, newest first, and its headers, both with the death added.
func (d *death) record(m *message.Message) (deaths protocol.Array, headers protocol.Table) {
	properties := protocol.Properties(m.Props)
	raw, _ := properties.Headers()
	headers = slices.Grow(raw.Decode(), len(deathMarks))
	history := protocol.Array(nil)
	if m.Flags&message.FlagCounts != 0 { // otherwise its x-death was not written by this broker
		value, _ := headers.Get("x-death")
		history, _ = value.(protocol.Array)
	} else {
		headers = drop(headers, "x-first-death-reason", "x-first-death-queue", "x-first-death-exchange")
	}
	expiration, expires := properties.Expiration()
	deaths = d.add(history, string(expiration), expires)
	headers = set(headers, "x-death", deaths)
	if _, known := headers.Get("x-first-death-reason"); !known {
		headers = set(headers, "x-first-death-reason", d.reason.String())
		headers = set(headers, "x-first-death-queue", d.queue)
		headers = set(headers, "x-first-death-exchange", d.exchange)
	}
	headers = set(headers, "x-last-death-reason", d.reason.String())
	headers = set(headers, "x-last-death-queue", d.queue)
	return deaths, set(headers, "x-last-death-exchange", d.exchange)
}

// appendDeadProperties appends properties with other headers. The expiration is removed, so that the message does not expire again.
func appendDeadProperties(dst []byte, properties protocol.Properties, headers protocol.RawTable) []byte {
	if _, expires := properties.Expiration(); expires {
		properties = protocol.AppendWithout(nil, properties, protocol.FlagExpiration)
	}
	return protocol.AppendWithHeaders(dst, properties, headers)
}

// add puts the death first in the history: as a new entry, or by incrementing the entry for the same queue and reason.
func (d *death) add(history protocol.Array, expiration string, expires bool) protocol.Array {
	for i, value := range history {
		entry, _ := value.(protocol.Table)
		name, _ := entry.Get("queue")
		reason, _ := entry.Get("reason")
		if name != d.queue || reason != d.reason.String() {
			continue
		}
		count, _ := entry.Get("count")
		n, _ := count.(int64)
		again := set(entry, "count", n+1)
		return slices.Concat(protocol.Array{again}, history[:i], history[i+1:])
	}
	return append(protocol.Array{d.entry(expiration, expires)}, history...)
}

func (d *death) entry(expiration string, expires bool) protocol.Table {
	entry := make(protocol.Table, 0, 7)
	if expires {
		entry = append(entry, protocol.Field{Key: "original-expiration", Value: expiration})
	}
	return append(entry,
		protocol.Field{Key: "count", Value: int64(1)},
		protocol.Field{Key: "reason", Value: d.reason.String()},
		protocol.Field{Key: "queue", Value: d.queue},
		protocol.Field{Key: "time", Value: protocol.Timestamp(d.time)},
		protocol.Field{Key: "exchange", Value: d.exchange},
		protocol.Field{Key: "routing-keys", Value: protocol.ArrayOf(d.keys)},
	)
}

// set replaces or adds a field. Like append, it may change the table.
func set(t protocol.Table, key string, value any) protocol.Table {
	found := false
	for i := range t {
		if t[i].Key == key {
			t[i].Value, found = value, true
		}
	}
	if found {
		return t
	}
	return append(t, protocol.Field{Key: key, Value: value})
}

// drop takes fields out of a table.
func drop(t protocol.Table, keys ...string) protocol.Table {
	return slices.DeleteFunc(t, func(f protocol.Field) bool { return slices.Contains(keys, f.Key) })
}
