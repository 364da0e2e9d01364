package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/warrenmq/warren/store/meta"
)

// withHours returns a server with that many pairs below usage/ and some around them, and the node that wrote them.
func withHours(t *testing.T, hours int, value string) (*server, *node) {
	s := newServer(t)
	a := s.open(Options{Timeout: time.Minute})
	ops := []meta.Op{put("queue/q", "1"), put("usage", "2"), put("usage/", "3"), put("usage0", "4"), put("vhost/v", "5")}
	for i := range hours {
		ops = append(ops, put(fmt.Sprintf("usage/%03d", i), value))
	}
	a.commit(meta.Txn{Ops: ops})
	return s, a
}

// reads configures a client that takes no answer much larger than a page, and passes each one through after.
func (s *server) reads(after func(*etcdserverpb.RangeResponse)) clientv3.Config {
	intercept := func(ctx context.Context, method string, request, answer any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
		err := invoke(ctx, method, request, answer, c, o...)
		if r, ok := answer.(*etcdserverpb.RangeResponse); ok && err == nil {
			after(r)
		}
		return err
	}
	return clientv3.Config{
		Endpoints: []string{s.options.ClientURL, s.options.ClientURL}, MaxCallSendMsgSize: 1 << 20, MaxCallRecvMsgSize: 6 << 20,
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)},
	}
}

// load returns the pairs that a node begins with.
func load(t *testing.T, c clientv3.Config, members func(context.Context) clientv3.Config) ([]string, error) {
	client, err := Dial(c)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	n := node{Store: &Store{Options: Options{Client: client, Prefix: "/warren/", Bulky: "usage/", Members: members}}}
	n.mirror.init()
	err = n.fill(t.Context(), time.Minute)
	return n.all(), err
}

// TestBulkyPairsAreReadInPages, all at one revision.
func TestBulkyPairsAreReadInPages(t *testing.T) {
	s, a := withHours(t, 80, largeValue)
	want := a.all()
	got, err := load(t, s.reads(func(*etcdserverpb.RangeResponse) {
		a.commit(meta.Txn{Ops: []meta.Op{remove("usage/079"), put("vhost/later", "6")}})
	}), nil)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%d pairs were read, want %d: %v", len(got), len(want), err)
	}
}

// TestEveryPageIsCompared with that of another member.
func TestEveryPageIsCompared(t *testing.T) {
	s, a := withHours(t, 40, "x")
	other := func(context.Context) clientv3.Config {
		return s.reads(func(r *etcdserverpb.RangeResponse) { r.Header.MemberId++ })
	}
	if _, err := load(t, s.reads(func(*etcdserverpb.RangeResponse) { a.commit(meta.Txn{Ops: []meta.Op{put("vhost/v", "6")}}) }), other); err != nil {
		t.Errorf("changes between the pages: %v", err)
	}
	if _, err := load(t, s.reads(func(r *etcdserverpb.RangeResponse) { r.More = false }), other); !errors.Is(err, ErrDiffers) {
		t.Errorf("the last page is missing: %v", err)
	}
	for _, key := range []string{"queue/q", "usage/000", "usage/039", "vhost/v"} {
		_, err := load(t, s.reads(func(r *etcdserverpb.RangeResponse) {
			for _, kv := range r.Kvs {
				if string(kv.Key) == "/warren/"+key {
					kv.Value[0]++
				}
			}
		}), other)
		if !errors.Is(err, ErrDiffers) {
			t.Errorf("%s is damaged: %v", key, err)
		}
	}
}
