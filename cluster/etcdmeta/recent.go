package etcdmeta

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/warrenmq/warren/store/meta"
)

// When etcd becomes unavailable, it may have sent a change to only some nodes. The others may not route until they have it
// (docs/design/012), so each node keeps its recent events and passes them on: Position, Since, Learn.

// recentBytes bounds the events that are kept. The oldest go first; the newest stays, however large.
const recentBytes = 1 << 20

// pairBytes is the approximate size of a pair in addition to its key and value.
const pairBytes = 96

// step is an event, with the digest of the mirror before it. It is applied only to a mirror with that digest: after etcd was restored from
// a snapshot, equal revisions do not mean equal metadata.
type step struct {
	Before uint64
	Event  meta.Event
}

// recent is the newest events of a mirror, oldest first.
type recent struct {
	steps []step
	bytes int
}

func (r *recent) add(s step) {
	r.steps, r.bytes = append(r.steps, s), r.bytes+sizeOf(s.Event)
	for r.bytes > recentBytes && len(r.steps) > 1 {
		r.bytes -= sizeOf(r.steps[0].Event)
		r.steps[0] = step{}
		r.steps = r.steps[1:]
	}
}

func sizeOf(e meta.Event) (bytes int) {
	for _, kv := range e.Changes {
		bytes += pairBytes + len(kv.Key) + len(kv.Value)
	}
	return bytes
}

// digestOf hashes one pair. The digest of a mirror is the sum over all its pairs.
func digestOf(kv meta.KV) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(append(binary.LittleEndian.AppendUint64(nil, uint64(kv.Revision)), kv.Key...)) // it never fails
	return h.Sum64()
}

// positionBytes is the length of a position: revision and digest, 8 bytes each.
const positionBytes = 16

// Position returns this node's revision and digest, for another node's Since.
func (s *Store) Position() []byte {
	m := &s.mirror
	m.mu.Lock()
	defer m.mu.Unlock()
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(m.revision)), m.digest)
}

// Since returns the events after another node's Position, for its Learn; nil if this node has none that continue from there.
func (s *Store) Since(position []byte) ([]byte, error) {
	if len(position) != positionBytes {
		return nil, fmt.Errorf("a position in the metadata has %d bytes, not %d", len(position), positionBytes)
	}
	steps := s.mirror.since(int64(binary.LittleEndian.Uint64(position)), binary.LittleEndian.Uint64(position[8:]))
	if len(steps) == 0 {
		return nil, nil
	}
	sent := make([]sentStep, len(steps))
	for i, one := range steps {
		sent[i] = sentStep{Before: one.Before, Revision: one.Event.Revision}
		for _, kv := range one.Event.Changes {
			sent[i].Changes = append(sent[i].Changes, sentPair{[]byte(kv.Key), kv.Value, kv.Revision, kv.Life, kv.Created})
		}
	}
	return json.Marshal(sent)
}

// sentStep is the wire form of a step. Keys are sent as bytes: they need not be UTF-8.
type sentStep struct {
	Before   uint64
	Revision int64
	Changes  []sentPair
}

type sentPair struct {
	Key, Value              []byte
	Revision, Life, Created int64
}

// Learn applies the result of another node's Since, as if the watch had delivered it.
func (s *Store) Learn(events []byte) error {
	var sent []sentStep
	if err := json.Unmarshal(events, &sent); err != nil {
		return fmt.Errorf("reading changes of the metadata: %w", err)
	}
	for _, one := range sent {
		e := meta.Event{Revision: one.Revision}
		for _, kv := range one.Changes {
			e.Changes = append(e.Changes, meta.KV{Key: string(kv.Key), Value: kv.Value, Revision: kv.Revision, Life: kv.Life, Created: kv.Created})
		}
		s.mirror.learn(step{one.Before, e})
	}
	return nil
}

// since returns the steps after a position. The last has no changes, and carries the mirror's revision.
func (m *mirror) since(revision int64, digest uint64) []step {
	m.mu.Lock()
	defer m.mu.Unlock()
	steps := append(slices.Clone(m.recent.steps), step{m.digest, meta.Event{Revision: m.revision}})
	first := slices.IndexFunc(steps, func(s step) bool { return s.Event.Revision > revision && s.Before == digest })
	if first < 0 {
		return nil
	}
	return steps[first:]
}

// learn applies a step if it continues from the mirror's current state.
func (m *mirror) learn(s step) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.Before == m.digest {
		m.advance(s.Event)
	}
}
