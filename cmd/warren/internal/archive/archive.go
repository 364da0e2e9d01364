// Package archive owns what `warren store` does with a data directory that no broker has open: verify it, and write out the messages that
// can be read. It changes nothing.
//
//  1. Read opens a directory read-only, damaged or not.
//  2. The machine of each group is rebuilt from its snapshot and the entries after it. If the snapshot cannot be read, the messages in the
//     log are shown instead. So are those after an entry that cannot be read.
//  3. Every message that a queue of the machine holds is read from the log, and passed to the caller. So are those that are still on their
//     way out of a deleted queue.
package archive

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// Result is what Read found.
type Result struct {
	Logs, Tables            int // files
	Groups, Queues          int
	Messages, Bytes, Missed int
	Damage                  []error
	// Sealed counts the messages that were not shown because there is no key for them. Closed maps their vhosts to the reason.
	Sealed int
	Closed map[string]error

	opener *opener
}

// Read visits all readable messages of a directory, until visit fails; their slices are borrowed. What cannot be read is reported in the
// result. master has the master key of encrypted vhosts; nil: it is not available.
func Read(dir string, master sealing.Service, visit func(*jsonline.Message) error) (r Result, err error) {
	found, err := store.Verify(vfs.Default, dir)
	if errors.Is(err, store.ErrInUse) {
		err = fmt.Errorf("%w: stop the broker, or copy the directory with warren store backup and use the copy", err)
	}
	if err != nil {
		return r, err
	}
	r.Logs, r.Tables, r.Damage = found.Logs, found.Tables, found.Damage
	s, err := store.Open(dir, store.Options{ReadOnly: true, Salvage: true})
	if len(r.Damage) == 0 && r.Logs+r.Tables == 0 && errors.Is(err, pebble.ErrDBDoesNotExist) {
		return r, fmt.Errorf("%s holds no data of a broker: name the directory that the setting data_dir names", dir)
	}
	if err != nil {
		if len(r.Damage) == 0 || store.Inaccessible(err) { // otherwise it is already reported
			r.Damage = append(r.Damage, err)
		}
		return r, nil
	}
	for _, skipped := range s.Skipped() {
		if !slices.ContainsFunc(r.Damage, func(known error) bool { return known.Error() == skipped.Error() }) {
			r.Damage = append(r.Damage, skipped)
		}
	}
	ids, damage := entries.Groups(s.DB)
	if damage != nil {
		r.Damage = append(r.Damage, damage)
	}
	names, unknown := catalog(s)
	if unknown != nil {
		r.Damage = append(r.Damage, unknown)
	}
	r.opener = newOpener(names, master)
	for _, id := range ids {
		r.Groups++
		if err = r.readGroup(entries.New(s, id).Current(), id, names, visit); err != nil {
			break
		}
	}
	return r, errors.Join(err, s.Close())
}

// readGroup rebuilds the machine of a group and visits what its queues hold. It returns only errors of visit.
func (r *Result) readGroup(log *entries.Store, id uint64, names *topology.Catalog, visit func(*jsonline.Message) error) error {
	set := queue.NewSet(func(uint64, int64) {})
	next, damage := replay(log, set)
	if damage == nil {
		return r.readQueues(log, id, set, names, visit)
	}
	r.Damage = append(r.Damage, fmt.Errorf("group %d: %w", id, damage))
	uncertain := func(m *jsonline.Message) error {
		m.Uncertain = true
		return visit(m)
	}
	if errors.Is(damage, errSnapshot) {
		return r.salvage(log, 0, queue.NewSet(func(uint64, int64) {}), names, uncertain)
	}
	if err := r.readQueues(log, id, set, names, uncertain); err != nil {
		return err
	}
	return r.salvage(log, next+1, set, names, uncertain)
}

// readQueues visits what the queues of a machine hold.
func (r *Result) readQueues(log *entries.Store, id uint64, set *queue.Set, names *topology.Catalog, visit func(*jsonline.Message) error) error {
	var cached struct {
		index uint64
		bytes oplog.Bytes
		err   error
	}
	for _, q := range slices.Concat(set.IDs(), set.Ended()) {
		r.Queues++
		m := placed(q, set, names)
		for _, span := range arrived(set, q) {
			if cached.index != span.Index {
				cached.index = span.Index
				if cached.bytes, cached.err = log.Bytes(span.Index); cached.err != nil {
					r.Damage = append(r.Damage, fmt.Errorf("queue %q in vhost %q: %w", m.Queue, m.VHost, cached.err))
				}
			}
			err := cached.err
			var record []byte
			if err == nil {
				record, err = cached.bytes.Read(span.Offset, span.Length)
			}
			if err == nil {
				err = r.opener.parse(record, uint64(q), &m)
			}
			if r.closed(err, &m.Message) {
				continue
			}
			if err != nil {
				if cached.err == nil {
					r.Damage = append(r.Damage, fmt.Errorf("group %d, entry %d, byte %d: %w", id, span.Index, span.Offset, err))
				}
				r.Missed++
				continue
			}
			if span.delivered {
				m.Flags |= message.FlagRedelivered
			}
			r.Messages++
			r.Bytes += len(m.Body)
			if err := visit(&m); err != nil {
				return err
			}
		}
	}
	return nil
}

// placed returns a message with only its vhost and queue set, if the machine or the metadata know them.
func placed(id queue.ID, set *queue.Set, names *topology.Catalog) jsonline.Message {
	origin, ok := set.Origin(id)
	known := names.QueueByID(uint64(id))
	if !ok && known != nil {
		origin.VHost, origin.Name = known.VHost, known.Name
	}
	return jsonline.Message{VHost: origin.VHost, Queue: origin.Name, Held: origin.Config.RelayExchange != "" || known != nil && known.Hidden()}
}

// stored is where a message is in the log, and whether a consumer may have had it.
type stored struct {
	oplog.Span
	delivered bool
}

// arrived returns the spans of a queue's messages in order of arrival, including those that consumers held.
func arrived(set *queue.Set, id queue.ID) (list []stored) {
	set.Messages(id, func(at oplog.Span, delivered bool) { list = append(list, stored{at, delivered}) })
	slices.SortFunc(list, byArrival)
	if set.FlagUnlogged(id) { // only now, so that the list has the expired messages too
		set.Messages(id, func(at oplog.Span, delivered bool) {
			if i, found := slices.BinarySearchFunc(list, stored{Span: at}, byArrival); found && delivered {
				list[i].delivered = true
			}
		})
	}
	return list
}

func byArrival(a, b stored) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Offset, b.Offset))
}

// errSnapshot means that the state of a group is lost.
var errSnapshot = errors.New("its snapshot cannot be read: messages that were settled may be among those that are shown")

// replay restores a machine as far as possible, and returns the first entry that is not applied.
func replay(log *entries.Store, set *queue.Set) (next uint64, err error) {
	head, ok, err := log.SnapshotHead()
	if ok {
		err = set.Restore(log.SnapshotReader(head))
	} else if err == nil {
		var how entries.Beginning
		how, _, err = log.Beginning()
		head.Index = how.Base()
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errSnapshot, err)
	}
	next = head.Index + 1
	var failed error
	err = log.Range(next, math.MaxUint64, func(e entries.Entry) bool {
		if e.Kind == entries.Normal && len(e.Data) > 0 {
			parsed, err := oplog.ParseEntry(e.Index, e.Data, nil)
			if err == nil {
				_, err = set.Apply(&parsed, nil)
			}
			if err != nil {
				failed = fmt.Errorf("entry %d: %w", e.Index, err)
				return false
			}
		}
		next++
		return true
	})
	return next, errors.Join(err, failed)
}

// Export writes every readable message as a line of JSON, decrypted. master is as in Read.
func Export(dir string, master sealing.Service, to io.Writer) (Result, error) {
	w := bufio.NewWriterSize(to, 1<<20)
	r, err := Read(dir, master, jsonline.NewWriter(w).Write)
	return r, cmp.Or(err, w.Flush()) // also after an error, so that the output ends with a whole line
}
