package etcdmeta

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcd's database has no checksums, and a read is served by one member from its own copy. A flipped bit there would make a queue look
// deleted, and a leader on this node would delete it on all others. So the data that was read is compared with that of other members.

var (
	// ErrDiffers means that members of etcd have different data for one revision.
	ErrDiffers = errors.New("the members of etcd differ, so the data of one are damaged")
	// ErrOutvoted means that the damaged member is the one that was read: two others agree with each other.
	ErrOutvoted = errors.New("two others agree against it: replace that member")
)

// confirmLeast is how long other members have to answer, in addition to the time that reading takes.
const confirmLeast = 2 * time.Second

// reading is a hash of one member's pairs under the prefix at some revision. member is 0 if it did not answer.
type reading struct {
	member uint64
	sum    [sha256.Size]byte
}

func readingOf(r *clientv3.GetResponse) reading {
	h := sha256.New()
	for _, kv := range r.Kvs {
		_, _ = fmt.Fprintln(h, kv.ModRevision, kv.Lease, len(kv.Key), len(kv.Value)) // writing to a hash cannot fail
		_, _ = h.Write(kv.Key)
		_, _ = h.Write(kv.Value)
	}
	return reading{r.Header.MemberId, [sha256.Size]byte(h.Sum(nil))}
}

// confirm compares a read with the other members. It succeeds if one agrees, or if none answers. took is the duration of the first read.
func (s *Store) confirm(ctx context.Context, read *clientv3.GetResponse, took time.Duration) error {
	if s.Members == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmLeast+3*took)
	defer cancel()
	all := s.Members(ctx)
	if len(all.Endpoints) < 2 {
		return nil
	}
	answers := make(chan reading, len(all.Endpoints))
	for _, url := range all.Endpoints {
		one := all
		one.Endpoints, one.Context = []string{url}, ctx
		go func() { answers <- s.readAt(ctx, one, read) }()
	}
	return compareReadings(readingOf(read), len(all.Endpoints), answers)
}

// readAt repeats a read at one member. One of another cluster, which has taken over the address, counts as not answering.
func (s *Store) readAt(ctx context.Context, member clientv3.Config, read *clientv3.GetResponse) reading {
	client, err := Dial(member)
	if err != nil {
		return reading{}
	}
	defer func() { _ = client.Close() }()
	response, err := client.Get(ctx, s.Prefix, clientv3.WithPrefix(), clientv3.WithRev(read.Header.Revision))
	if err != nil || response.Header.ClusterId != read.Header.ClusterId {
		return reading{}
	}
	return readingOf(response)
}

// compareReadings compares up to count answers with the first reading.
func compareReadings(first reading, count int, answers <-chan reading) (err error) {
	against := map[[sha256.Size]byte]uint64{}
	for range count {
		switch other := <-answers; {
		case other.member == 0 || other.member == first.member || other.member == against[other.sum]:
		case other.sum == first.sum:
			return nil
		case against[other.sum] != 0:
			return fmt.Errorf("%w: member %x was read, and %w", ErrDiffers, first.member, ErrOutvoted)
		default:
			against[other.sum] = other.member
			err = fmt.Errorf("%w: %x or %x; a third would tell which", ErrDiffers, first.member, other.member)
		}
	}
	return err
}
