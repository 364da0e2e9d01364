package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// client connects to the member until the test ends.
func (s *server) client() *clientv3.Client {
	s.t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.options.ClientURL}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { client.Close() })
	return client
}

// TestAMemberIsRemovedRightAfterTheStart, when etcd does not count on the others yet.
func TestAMemberIsRemovedRightAfterTheStart(t *testing.T) {
	members := threeMembers(t, zerolog.Nop())
	client := members[0].client()
	if found, err := RemoveMember(t.Context(), client, func(m *etcdserverpb.Member) bool { return m.Name == "n2" }, false); !found || err != nil {
		t.Fatalf("found %v: %v", found, err)
	}
	if list, err := client.MemberList(t.Context(), clientv3.WithSerializable()); err != nil || len(list.Members) != 2 {
		t.Errorf("the members are %v: %v", list, err)
	}
}

// TestAProxyIsNotTakenForItsMember: in a service mesh the address of a stopped member accepts connections, and ends them.
func TestAProxyIsNotTakenForItsMember(t *testing.T) {
	members := threeMembers(t, zerolog.Nop())
	client := members[0].client()
	isLast := func(m *etcdserverpb.Member) bool { return m.Name == members[2].options.Name }
	if _, err := RemoveMember(t.Context(), client, isLast, true); err == nil || !strings.Contains(err.Error(), "is running") {
		t.Fatalf("removing a member that runs: %v", err)
	}
	first := uint64(members[0].running.server.Server.MemberID())
	members[2].stop()
	proxy, err := net.Listen("tcp", strings.TrimPrefix(members[2].options.PeerURL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	go func() {
		for conn, err := proxy.Accept(); err == nil; conn, err = proxy.Accept() {
			_ = conn.Close()
		}
	}()
	if err := CheckWithout(t.Context(), client, first); err == nil || !strings.Contains(err.Error(), "would lose its majority") {
		t.Errorf("with one other member that runs: %v", err)
	}
	if found, err := RemoveMember(t.Context(), client, isLast, true); !found || err != nil {
		t.Errorf("removing the stopped member: found %v, %v", found, err)
	}
}

// TestAJoinIsRepeatedAfterTheOthersWereAway between Grow and Embed.
func TestAJoinIsRepeatedAfterTheOthersWereAway(t *testing.T) {
	founder, joiner := memberOptions(t, "founder"), memberOptions(t, "joiner")
	start := func(o EmbedOptions) *Embedded {
		t.Helper()
		running, err := Embed(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		return running
	}
	first := start(founder)
	client, err := Dial(clientv3.Config{Endpoints: []string{founder.ClientURL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := joiner.Grow(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	first.Close()
	if _, err := Embed(t.Context(), joiner); !Away(err) {
		t.Fatalf("the join is given up: %v", err)
	}
	defer start(founder).Close()
	if err := joiner.Grow(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	second := start(joiner)
	defer second.Close()
	if others := second.Others(); len(others) != 1 || others[0] != founder.ClientURL {
		t.Errorf("the other voters are %v", others)
	}
}

// TestALearnerDoesNotGiveUpTheOthers: etcd would be left without a voter, and panic at this start and at every later one.
func TestALearnerDoesNotGiveUpTheOthers(t *testing.T) {
	founder, joiner := newServer(t), memberOptions(t, "joiner")
	client, err := Dial(clientv3.Config{Endpoints: []string{founder.options.ClientURL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := joiner.Grow(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	learner, err := Embed(t.Context(), joiner)
	if err != nil {
		t.Fatal(err)
	}
	learner.Close()
	founder.stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // it finds nobody, however long it looks
	defer cancel()
	if err := GiveUpOthers(ctx, joiner); err == nil || !strings.Contains(err.Error(), "has no vote") {
		t.Errorf("a learner is recovered: %v", err)
	}
}

// TestEtcdRefusesNoneOfTheMembersThatJoinAtOnce: it would dial their addresses for good after a restart.
func TestEtcdRefusesNoneOfTheMembersThatJoinAtOnce(t *testing.T) {
	var refused, added atomic.Int32
	o := memberOptions(t, "founder")
	o.Logger = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, text string) {
		if strings.HasPrefix(text, "Validation on configuration change failed") {
			refused.Add(1)
		}
	}))
	founder, err := Embed(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer founder.Close()
	client, err := Dial(clientv3.Config{Endpoints: []string{o.ClientURL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 2 { // the second time there is a learner
		var joins sync.WaitGroup
		for range 4 {
			peer := "http://" + freeAddress(t)
			joins.Go(func() {
				if _, err := addLearner(t.Context(), client, peer); err == nil {
					added.Add(1)
				} else if !errors.Is(err, errOtherJoins) {
					t.Error(err)
				}
			})
		}
		joins.Wait()
	}
	if added.Load() != 1 || refused.Load() != 0 {
		t.Errorf("etcd has added %d members, and refused %d", added.Load(), refused.Load())
	}
}

// TestAMemberOfAnotherClusterIsNotCompared, although it has taken over the address of a member.
func TestAMemberOfAnotherClusterIsNotCompared(t *testing.T) {
	ours, theirs := newServer(t), newServer(t)
	for _, s := range []*server{ours, theirs} {
		n := s.open(Options{})
		if _, err := n.Client.Put(t.Context(), n.Prefix+"key", s.options.ClientURL); err != nil {
			t.Fatal(err)
		}
	}
	ours.open(Options{Members: func(context.Context) clientv3.Config {
		return clientv3.Config{Endpoints: []string{ours.options.ClientURL, theirs.options.ClientURL}}
	}})
}

// TestAMemberWithoutAMajoritySaysThatItHasMoved, and where the members were.
func TestAMemberWithoutAMajoritySaysThatItHasMoved(t *testing.T) {
	o := memberOptions(t, "a")
	o.Members = "a=" + o.PeerURL + ",b=http://" + freeAddress(t)
	for _, says := range []string{strings.ReplaceAll(o.Members, ",", ", ") + ")", "move one at a time"} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err := Embed(ctx, o)
		if cancel(); err == nil || !strings.Contains(err.Error(), says) {
			t.Fatal(err)
		}
		o.PeerURL = "http://" + freeAddress(t)
	}
}

// TestAJoinIsRepeatedUntilTheVersionIsKnown: a new cluster may serve for seconds before it has decided on its version, and a member may stop
// answering between two questions.
func TestAJoinIsRepeatedUntilTheVersionIsKnown(t *testing.T) {
	founder, joiner := memberOptions(t, "founder"), memberOptions(t, "joiner")
	var version atomic.Pointer[string] // nil: the founder's own answer
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(founder.PeerURL, "http://")})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer := version.Load(); answer != nil && r.URL.Path == "/version" {
			fmt.Fprint(w, *answer)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	founder.PeerAddress = front.URL
	first, err := Embed(t.Context(), founder)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	client, err := Dial(clientv3.Config{Endpoints: []string{founder.ClientURL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	join := func(answer *string) error {
		version.Store(answer)
		if err := joiner.Grow(t.Context(), client); err != nil {
			t.Fatal(err)
		}
		second, err := Embed(t.Context(), joiner)
		if err == nil {
			second.Close()
		}
		return err
	}
	for _, answer := range []string{`{"etcdcluster":"not_decided"}`, ""} {
		if err := join(&answer); !Away(err) {
			t.Errorf("after the answer %q the join is given up: %v", answer, err)
		}
	}
	if err := join(new(`{"etcdcluster":"9.0.0"}`)); !errors.Is(err, ErrVersion) || strings.Contains(err.Error(), "does not answer") {
		t.Errorf("with an incompatible version: %v", err)
	}
	for began := time.Now(); first.server.Server.ClusterVersion() == nil && time.Since(began) < time.Minute; {
		runtime.Gosched()
	}
	if err := join(nil); err != nil {
		t.Error(err)
	}
}

func memberOptions(t *testing.T, name string) EmbedOptions {
	t.Helper()
	return EmbedOptions{Name: name, Dir: t.TempDir(), ClientURL: "http://" + freeAddress(t), PeerURL: "http://" + freeAddress(t), Logger: zerolog.Nop()}
}

// threeMembers starts a cluster of the members n0, n1 and n2.
func threeMembers(t *testing.T, logger zerolog.Logger) (members []*server) {
	t.Helper()
	var peers []string
	for i := range 3 {
		o := memberOptions(t, fmt.Sprint("n", i))
		members, peers = append(members, &server{t: t, options: o}), append(peers, o.Name+"="+o.PeerURL)
	}
	var starts sync.WaitGroup
	var failed [3]error
	for i, s := range members {
		s.options.Members, s.options.Logger = strings.Join(peers, ","), logger
		t.Cleanup(s.stop)
		starts.Go(func() { s.running, failed[i] = Embed(t.Context(), s.options) })
	}
	starts.Wait()
	if err := errors.Join(failed[:]...); err != nil {
		t.Fatal(err)
	}
	return members
}
