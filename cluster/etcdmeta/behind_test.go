//go:build !noetcd

package etcdmeta

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// TestAMemberThatIsBehindHasNotLostTheOthers: its leader's heartbeats arrive, and the data do not.
func TestAMemberThatIsBehindHasNotLostTheOthers(t *testing.T) {
	ctx, timeIsUp := context.WithCancel(t.Context())
	defer timeIsUp()
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m raftpb.Message
		if body, _ := io.ReadAll(r.Body); proto.Unmarshal(body, &m) == nil && m.GetType() == raftpb.MsgHeartbeatResp {
			timeIsUp()
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	defer leader.Close()
	o := memberOptions(t, "far")
	o.Members = "far=" + o.PeerURL + ",leader=" + leader.URL
	startUnheard(t, o)
	config, _ := o.config()
	members, token, _ := config.PeerURLsMapAndToken("etcd")
	c, err := membership.NewClusterFromURLsMap(zap.NewNop(), token, members)
	if err != nil {
		t.Fatal(err)
	}
	from, to := uint64(c.MemberByName("leader").ID), uint64(c.MemberByName("far").ID)
	beat, _ := proto.Marshal(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &from, To: &to, Term: new(uint64(5))})
	var beats sync.WaitGroup
	t.Cleanup(beats.Wait)
	beats.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			r, _ := http.NewRequestWithContext(ctx, http.MethodPost, o.PeerURL+"/raft", bytes.NewReader(beat))
			r.Header.Set("X-Etcd-Cluster-ID", c.ID().String())
			r.Header.Set("X-Server-Version", version.Version)
			if answer, err := leader.Client().Do(r); err == nil {
				_ = answer.Body.Close()
			}
		}
	})
	if err := GiveUpOthers(ctx, o); err == nil || !strings.Contains(err.Error(), "has not caught up") {
		t.Error(err)
	}
}

// startUnheard runs a member that nobody answers, until it has data.
func startUnheard(t *testing.T, o EmbedOptions) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer stop()
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil && o.Fresh(); {
			<-tick
		}
	}()
	if _, err := Embed(ctx, o); err == nil || !strings.Contains(err.Error(), "finds no majority") {
		t.Fatal(err)
	}
}

// TestAMemberStartsFromASnapshotThatNothingFollows: the cluster is idle, and the snapshot has the entry in which the member announced itself.
func TestAMemberStartsFromASnapshotThatNothingFollows(t *testing.T) {
	founder, joiner := &server{t: t, options: memberOptions(t, "founder")}, memberOptions(t, "joiner")
	var announced atomic.Bool // a snapshot has failed since, so the next has that entry
	founder.options.Logger = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, text string) {
		if text == "failed to send database snapshot" && len(founder.running.server.Server.Cluster().ClientURLs()) == 2 {
			announced.Store(true)
		}
	}))
	founder.start()
	t.Cleanup(founder.stop)
	client := founder.open(Options{}).Client
	var puts sync.WaitGroup
	for range 100 {
		puts.Go(func() {
			for range 55 { // etcd keeps 5,000 entries
				if _, err := client.Put(t.Context(), "key", ""); err != nil {
					t.Error(err)
				}
			}
		})
	}
	puts.Wait()
	if err := joiner.Grow(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	joiner.Guard = func(l *net.TCPListener) net.Listener { return shutUntil{l, announced.Load} }
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	e, err := Embed(ctx, joiner)
	if err != nil {
		t.Fatal(err)
	}
	e.Close()
}

// shutUntil is a listener that closes its connections until it is open.
type shutUntil struct {
	net.Listener
	open func() bool
}

func (l shutUntil) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || l.open() {
			return conn, err
		}
		conn.Close()
	}
}
