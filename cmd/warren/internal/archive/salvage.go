package archive

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/metadb"
	"github.com/warrenmq/warren/store/oplog"
)

// catalog reads the metadata: it has the names of queues whose machine is lost.
func catalog(s *store.Store) (*topology.Catalog, error) {
	metadata, err := metadb.Open(context.Background(), s)
	if err != nil {
		return topology.NewCatalog(), err
	}
	editor, err := topology.Open(context.Background(), metadata, topology.Options{Node: 1})
	if err != nil {
		return topology.NewCatalog(), errors.Join(err, metadata.Close())
	}
	return editor.Catalog(), metadata.Close()
}

// salvage visits all messages in a log from an entry on. It is unknown which of them were settled. set is the machine before that entry,
// whose queues are already counted.
func (r *Result) salvage(log *entries.Store, from uint64, set *queue.Set, names *topology.Catalog, visit func(*jsonline.Message) error) error {
	queues := map[string]bool{}
	for _, q := range slices.Concat(set.IDs(), set.Ended()) {
		m := placed(q, set, names)
		queues[m.VHost+"\x00"+m.Queue] = true
	}
	var failed error
	show := func(to queue.ID, record []byte) {
		m := placed(to, set, names)
		if err := r.opener.parse(record, 0, &m); err != nil {
			if !r.closed(err, &m.Message) {
				r.Missed++
			}
			return
		}
		if m.Queue == "" && len(m.Exchange) == 0 {
			m.Queue = string(m.RoutingKey) // of the default exchange
		}
		if id := m.VHost + "\x00" + m.Queue; !queues[id] {
			queues[id] = true
			r.Queues++
		}
		r.Messages++
		r.Bytes += len(m.Body)
		if failed == nil {
			failed = visit(&m)
		}
	}
	err := log.Salvage(from, func(e entries.Remains) bool {
		switch {
		case e.Err != nil:
			r.Damage = append(r.Damage, e.Err)
		case e.Kind != entries.Normal || len(e.Data) == 0 && e.Rest == nil:
		case e.Rest != nil:
			for _, rest := range e.Rest {
				r.records(rest, func(record []byte) { show(0, record) })
			}
		default:
			if err := published(e, show); err != nil {
				r.Damage = append(r.Damage, fmt.Errorf("entry %d: %w", e.Index, err))
			}
		}
		return failed == nil
	})
	if err != nil {
		r.Damage = append(r.Damage, err)
	}
	return failed
}

// records splits the remains of a packed entry into messages, each prefixed with its length.
func (r *Result) records(rest []byte, show func([]byte)) {
	for len(rest) >= runs.RecordGap {
		end := runs.RecordGap + uint64(binary.LittleEndian.Uint32(rest))
		if end > uint64(len(rest)) {
			r.Missed++
			return
		}
		show(rest[runs.RecordGap:end])
		rest = rest[end:]
	}
}

// published shows the messages of an intact entry, once for each queue. An unknown queue was not necessarily deleted: the metadata may be
// damaged too, or in etcd.
func published(e entries.Remains, show func(to queue.ID, record []byte)) error {
	parsed, err := oplog.ParseEntry(e.Index, e.Data, nil)
	if err != nil {
		return err
	}
	return queue.Published(&parsed, func(to queue.ID, span oplog.Span) { show(to, e.Data[span.Offset:span.Offset+span.Length]) })
}
