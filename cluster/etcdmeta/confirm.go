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

// reading is a hash of one member's answer for a page. member is 0 if it did not answer.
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
	_, _ = fmt.Fprint(h, r.More)
	return reading{r.Header.MemberId, [sha256.Size]byte(h.Sum(nil))}
}

// confirm compares each page with the other members. It succeeds if one agrees, or as soon as none answers in time.
func (s *Store) confirm(ctx context.Context, pages []page) error {
	if s.Members == nil {
		return nil
	}
	within := confirmLeast
	for i := range pages {
		within += 3 * pages[i].took
	}
	listing, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	all := s.Members(listing)
	if len(all.Endpoints) < 2 {
		return nil
	}
	for i := range pages {
		if late, err := pages[i].compare(ctx, all, within); late || err != nil {
			return err
		}
	}
	return nil
}

// compare repeats the read at all members. late means that the time has run out.
func (p *page) compare(ctx context.Context, all clientv3.Config, within time.Duration) (late bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answers := make(chan reading, len(all.Endpoints))
	for _, url := range all.Endpoints {
		one := all
		one.Endpoints, one.Context = []string{url}, ctx
		go func() { answers <- p.readAt(ctx, one) }()
	}
	err = compareReadings(readingOf(p.answer), len(all.Endpoints), answers)
	return ctx.Err() != nil, err
}

// readAt repeats a read at one member. One of another cluster, which has taken over the address, counts as not answering.
func (p *page) readAt(ctx context.Context, member clientv3.Config) reading {
	client, err := Dial(member)
	if err != nil {
		return reading{}
	}
	defer func() { _ = client.Close() }()
	response, err := p.get(ctx, client)
	if err != nil || response.Header.ClusterId != p.answer.Header.ClusterId {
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
