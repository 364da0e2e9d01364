//go:build !noetcd

package etcdmeta

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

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
