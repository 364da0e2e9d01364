package peers

import (
	"math"

	"github.com/warrenmq/warren/store/format"
)

// Found is called when a node becomes reachable, possibly again, or has restarted. It sends that node this node's alarms and counts.
func (b *Brokers) Found(node uint64) {
	b.tellAlarms([]uint64{node})
	b.telling.Lock()
	defer b.telling.Unlock()
	_ = b.Lane.Send(node, append([]byte{sayCounts}, b.Counts(true)...)) // on failure it is sent at the next Found
}

// TellAlarms sends this node's raised alarms to the other nodes. A node that misses them gets them at the next Found.
func (b *Brokers) TellAlarms() { b.tellAlarms(b.Nodes()) }

func (b *Brokers) tellAlarms(nodes []uint64) {
	b.telling.Lock()
	defer b.telling.Unlock()
	alarms, room := b.Alarms()
	notice := []byte{sayAlarms, alarms}
	if b.Upgrade.Format() >= format.V3 {
		notice = AppendNumbers(notice, room)
	}
	for _, node := range nodes {
		_ = b.Lane.Send(node, notice)
	}
}

func (b *Brokers) alarmed(from uint64, r *Reader) error {
	alarms, room := r.Byte(), uint64(math.MaxUint64)
	if len(r.Data) > 0 {
		room = r.Number()
	}
	if r.Bad {
		return ErrMessage
	}
	b.Alarmed(from, alarms, room)
	return nil
}

// TellCounts sends the Counts that have changed to the other nodes. A node that misses them gets all of them at the next Found.
func (b *Brokers) TellCounts() {
	b.telling.Lock()
	defer b.telling.Unlock()
	news := b.Counts(false)
	if news == nil {
		return
	}
	news = append([]byte{sayCounts}, news...)
	for _, node := range b.Nodes() {
		_ = b.Lane.Send(node, news)
	}
}

// Reply sends a direct reply to the nodes that wait for it, and reports whether it was accepted for sending to any. names must not be empty.
// Like any direct reply, it may be lost.
func (b *Brokers) Reply(nodes []uint64, names []string, key, props, body []byte) (sent bool) {
	data := AppendBytes(AppendBytes(AppendBytes([]byte{sayReply}, []byte(names[0])), props), body)
	var further []byte
	if len(names) > 1 || names[0] != string(key) {
		further = AppendBytes(nil, key)
		for _, name := range names[1:] {
			further = AppendBytes(further, []byte(name))
		}
	}
	for _, node := range nodes {
		sent = b.Lane.Send(node, data, further) == nil || sent
	}
	return sent
}

func (b *Brokers) replied(_ uint64, r *Reader) error {
	key, props, body := r.Bytes(), r.Bytes(), r.Bytes()
	names := []string{string(key)}
	if len(r.Data) > 0 {
		key = r.Bytes()
	}
	for len(r.Data) > 0 && !r.Bad {
		names = append(names, string(r.Bytes()))
	}
	if r.Bad {
		return ErrMessage
	}
	b.Replied(names, key, props, body)
	return nil
}
