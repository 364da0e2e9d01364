package etcdmeta

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// An answer of etcd is in memory several times over, in the member and in the client, and cannot exceed 2 GiB. So the pairs below
// Options.Bulky are read in pages. The others are not: they are many and small, and for each page etcd counts all keys that follow.

// etcd limits a page by its number of pairs, so that is estimated from the page before.
const (
	pageBytes      = 4 << 20
	pagePairsFirst = 32
	pagePairsMost  = 512
)

// page is one read of a range of keys, which one member has answered.
type page struct {
	from, end string // end is exclusive
	limit     int    // of pairs; 0: none
	revision  int64  // 0: the newest

	answer *clientv3.GetResponse
	took   time.Duration
}

func (p *page) get(ctx context.Context, client *clientv3.Client) (*clientv3.GetResponse, error) {
	return client.Get(ctx, p.from, clientv3.WithRange(p.end), clientv3.WithLimit(int64(p.limit)), clientv3.WithRev(p.revision))
}

// readPages reads all pairs, at the revision of the first page.
func (s *Store) readPages(ctx context.Context) (pages []page, err error) {
	pages = s.ranges()
	for i := 0; i < len(pages); i++ {
		p, began := &pages[i], time.Now()
		p.revision = pages[0].revision
		if p.answer, err = p.get(ctx, s.Client); err != nil {
			return nil, err
		}
		p.revision, p.took = pages[0].answer.Header.Revision, time.Since(began)
		if p.answer.More {
			pages = append(pages, p.next())
		}
	}
	return pages, nil
}

// ranges divides the keys below the prefix into the first pages to read.
func (s *Store) ranges() []page {
	end := clientv3.GetPrefixRangeEnd(s.Prefix)
	if s.Bulky == "" {
		return []page{{from: s.Prefix, end: end}}
	}
	bulky := page{from: s.Prefix + s.Bulky, end: clientv3.GetPrefixRangeEnd(s.Prefix + s.Bulky), limit: pagePairsFirst}
	return []page{{from: s.Prefix, end: bulky.from}, bulky, {from: bulky.end, end: end}}
}

// next returns the page that continues a full one.
func (p *page) next() page {
	pairs, bytes := p.answer.Kvs, 0
	for _, kv := range pairs {
		bytes += len(kv.Key) + len(kv.Value)
	}
	limit := min(1+pageBytes/(bytes/len(pairs)), pagePairsMost)
	return page{from: string(pairs[len(pairs)-1].Key) + "\x00", end: p.end, limit: limit}
}
