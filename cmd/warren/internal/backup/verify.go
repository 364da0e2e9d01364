package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/warrenmq/warren/store/keys"
)

// Verify reads a backup. Damaged or missing parts are reported in the result; an error means that the file cannot be read to its end.
func Verify(from io.Reader, tell Progress) (r Result, err error) {
	in := &reader{r: from}
	if r.Head, err = readHead(in); err != nil {
		return r, err
	}
	queues := queuesOf{}
	for {
		b, err := in.next()
		r.Bytes = in.at
		switch damaged, isSpot := errors.AsType[*damagedBlock](err); {
		case errors.Is(err, io.EOF):
			return r, nil
		case isSpot:
			r.Missing = append(r.Missing, damaged.Error()+queues.in(damaged.group))
			continue
		case err != nil:
			return r, err
		case b.kind == kindMissing:
			r.Missing = append(r.Missing, string(b.data))
		case b.kind == kindMeta:
			if err := b.pairs(queues.note); err != nil {
				return r, err
			}
		}
		tell(in.at, in.place, len(r.Groups))
	}
}

// queuesOf are the names of the queues of each group.
type queuesOf map[uint64][]string

// queuesNamed is how many queues of a damaged group are named.
const queuesNamed = 10

func (q queuesOf) note(key, value []byte) error {
	parts := strings.Split(string(key), "/") // see broker/topology, keys.go
	if len(parts) != 3 || parts[0] != string(keys.MetaPrefix)+"queue" || len(value) < 8 {
		return nil
	}
	var record struct{ Group uint64 }
	name, err := url.PathUnescape(parts[2])
	if err == nil && json.Unmarshal(value[8:], &record) == nil && record.Group != 0 {
		q[record.Group] = append(q[record.Group], name)
	}
	return nil
}

// in names the queues of a group, or some of them.
func (q queuesOf) in(group uint64) string {
	names := q[group]
	if len(names) == 0 {
		return ""
	}
	more := ""
	if len(names) > queuesNamed {
		more = fmt.Sprintf(" and %d more", len(names)-queuesNamed)
		names = names[:queuesNamed]
	}
	return fmt.Sprintf("; it has the queues %q%s", names, more)
}
