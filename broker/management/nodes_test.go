package management

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// threeNodes returns the API of the nodes a and b, which know of a third, c, that is down.
func threeNodes(t *testing.T) (a, b *world) {
	a, b = newWorld(t), newWorld(t)
	for id, w := range map[uint64]*world{1: a, 2: b} {
		w.Nodes.Self, w.Nodes.Wanted = id, func() map[uint64]cluster.GroupWish { return nil }
		w.Nodes.Nodes = func() []cluster.Node {
			return []cluster.Node{{ID: 1, Name: "a", Alive: true}, {ID: 2, Name: "b", Alive: true}, {ID: 3, Name: "c"}}
		}
		w.Nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
			if to := map[uint64]*world{1: a, 2: b}[node]; to != nil {
				if said, ok := to.Answer(ctx, question); ok {
					return said, nil
				}
			}
			return nil, cluster.ErrNoAnswer
		}
	}
	return a, b
}

func TestLoginAttemptsAreThoseOfTheNamedNode(t *testing.T) {
	a, b := threeNodes(t)
	b.as("stranger", "GET", "/overview", "")
	for node, want := range map[string]string{"a": `"auth_attempts_failed":0`, "b": `"auth_attempts_failed":1`} {
		if got := a.do(200, "GET", "/auth/attempts/"+node, "").body; !strings.Contains(got, want) {
			t.Errorf("node %s: %s", node, got)
		}
	}
	a.do(204, "DELETE", "/auth/attempts/b", "")
	if len(b.Authority.Attempts()) > 0 || len(a.Authority.Attempts()) == 0 {
		t.Errorf("after resetting b, a has %v and b has %v", a.Authority.Attempts(), b.Authority.Attempts())
	}
	a.do(503, "GET", "/auth/attempts/c", "")
}

// TestAKeyIsNotRenewedWhileANodeIsSilent: an operator who reads "done" in every row throws the old key away.
func TestAKeyIsNotRenewedWhileANodeIsSilent(t *testing.T) {
	a, b := threeNodes(t)
	for name, w := range map[string]*world{"a": a, "b": b} {
		w.Node, w.Resealed = name, func(string) cluster.Resealing { return cluster.Resealing{Done: true} }
	}
	v := &topology.VHost{Name: "v"}
	v.Keys = []topology.VHostKey{{Number: 1}}
	answer, err := (&request{&api.Request{HTTP: a.httpRequest("/")}, a.Server}).getVHostKey(v)
	a.must(err)
	want := []cluster.Resealing{{Node: "a", Done: true}, {Node: "b", Done: true}, {Node: "c", Silent: true}}
	if got := answer.Body.(api.Object)["nodes"]; !reflect.DeepEqual(got, want) {
		t.Errorf("the nodes are %+v", got)
	}
}

func TestAnAlarmShowsInTheCheckOfItsNodeAndInConnections(t *testing.T) {
	a, _ := threeNodes(t)
	a.client("guest", "/")
	for _, c := range []struct {
		raised bool
		status int
		state  string
	}{{true, 503, "blocking"}, {false, 200, "running"}} {
		a.Alarms.Set(limits.Disk, c.raised)
		a.do(c.status, "GET", "/healthchecks/node", "")
		a.do(c.status, "GET", "/healthchecks/node/a", "")
		a.do(200, "GET", "/healthchecks/node/b", "")
		if got := at(a.get("/connections"), 0, "state"); got != c.state {
			t.Errorf("the connection is %v, want %s", got, c.state)
		}
	}
}

func TestANodeShowsItsMemoryOnRequest(t *testing.T) {
	a, _ := threeNodes(t)
	for path, shown := range map[string]bool{"b": false, "b?memory=true": true, "c?memory=true": false} {
		if total, _ := at(a.get("/nodes/"+path), "memory", "total", "rss").(float64); total > 0 != shown {
			t.Errorf("%s: %v bytes", path, total)
		}
	}
}

func TestAHealthCheckNamesNoQueuesOfOtherTenants(t *testing.T) {
	a, b := threeNodes(t)
	a.Nodes.Groups = func() []cluster.GroupMember { return nil }
	b.Nodes.Groups = a.Nodes.Groups
	a.user("tenant", api.TagManagement)
	for _, vhost := range []string{"mine", "theirs"} {
		a.do(201, "PUT", "/vhosts/"+vhost, "")
		a.do(201, "PUT", "/queues/"+vhost+"/q", `{"durable":true,"arguments":{"x-queue-type":"quorum"}}`)
	}
	a.permit("tenant", "mine")
	a.Nodes.Wanted = func() map[uint64]cluster.GroupWish {
		return map[uint64]cluster.GroupWish{1: {Members: []uint64{3}, Size: 1}}
	}
	for user, sees := range map[string]bool{"tenant": false, "guest": true} {
		r := a.as(user, "GET", "/health/checks/quorum-queues-without-elected-leaders/all-vhosts", "")
		if r.status != 503 || !strings.Contains(r.body, "mine") || strings.Contains(r.body, "theirs") != sees {
			t.Errorf("%s: %d %s", user, r.status, r.body)
		}
	}
}

// movingQueue returns the API of node 1, and the leader of a queue that has as many messages on a node as the node's number. Node 3 is alive.
func movingQueue(t *testing.T) (*world, *atomic.Uint64) {
	a, b := threeNodes(t)
	leader := &atomic.Uint64{}
	for _, w := range []*world{a, b} {
		w.do(201, "PUT", "/queues/%2F/q", "")
		w.send(w.client("guest", "/"), "q", int(w.Nodes.Self), nil)
		w.Groups = func() []*group.Group { return map[uint64][]*group.Group{w.Nodes.Self: {w.groups.one}}[leader.Load()] }
	}
	a.Nodes.Nodes = func() []cluster.Node {
		return []cluster.Node{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3, Alive: true}}
	}
	ask, id := a.Nodes.Ask, func(w *world) []byte { return fmt.Append(nil, w.AllQueues()[0].ID) }
	a.Nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) { // the worlds do not share their metadata
		said, err := ask(ctx, node, bytes.ReplaceAll(question, id(a), id(b)))
		return bytes.ReplaceAll(said, id(b), id(a)), err
	}
	a.Nodes.Leader = func(uint64) uint64 { return leader.Load() }
	a.Nodes.Members = func(uint64) []uint64 { return []uint64{1, 2, 3} }
	return a, leader
}

func TestALeaderElectedDuringARequestIsAsked(t *testing.T) {
	for _, next := range []uint64{1, 2} {
		a, leader := movingQueue(t)
		leader.Store(3)
		ask := a.Nodes.Ask
		a.Nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
			leader.Store(next)
			return ask(ctx, node, question)
		}
		if got := at(a.get("/queues/%2F/q"), "messages"); got != float64(next) {
			t.Errorf("with leader %d: %v messages", next, got)
		}
	}
}

func TestAThawedLeaderDoesNotShowItsOldLength(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, leader := movingQueue(t)
		leader.Store(1)
		thawed := time.Now()
		a.Nodes.Thawed = func(within time.Duration) bool { return time.Since(thawed) < within }
		time.AfterFunc(100*time.Millisecond, func() { leader.Store(2) })
		if got := at(a.get("/queues/%2F/q"), "messages"); got != 2.0 {
			t.Errorf("%v messages", got)
		}
	})
}

// TestASilentNodeKeepsNoConnectionOfAUserOpenElsewhere, though the request fails.
func TestASilentNodeKeepsNoConnectionOfAUserOpenElsewhere(t *testing.T) {
	a, b := threeNodes(t)
	a.Nodes.Nodes = func() []cluster.Node {
		return []cluster.Node{{ID: 3, Name: "0", Alive: true}, {ID: 1, Name: "a", Alive: true}, {ID: 2, Name: "b", Alive: true}}
	}
	open := []*client.Conn{a.client("guest", "/"), b.client("guest", "/")}
	a.do(503, "DELETE", "/connections/username/guest", "")
	for _, c := range open {
		if _, err := c.Next(); err == nil || !strings.Contains(err.Error(), "Closed via management plugin") {
			t.Fatalf("the client hears %v", err)
		}
	}
}

// TestConnectionsOfOneName, as proxies on each node's loopback address make them: users reach their own, others that of the node they ask.
func TestConnectionsOfOneName(t *testing.T) {
	a, b := threeNodes(t)
	for node, w := range map[string]*world{"a": a, "b": b} {
		w.Node = node
		w.user("tenant", api.TagManagement)
		w.user("watcher", api.TagMonitoring)
		w.permit("tenant", "/")
		w.permit("watcher", "/")
		w.do(201, "PUT", "/queues/%2F/q", "")
	}
	connect := func(w *world, user string) {
		_, err := w.client(user, "/").Call(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: user + "@" + w.Node})
		w.must(err)
	}
	connect(a, "guest")
	connect(b, "guest")
	name := url.PathEscape(fmt.Sprint(at(a.get("/connections"), 0, "name")))
	shows := func(w *world, user, owner, node string) {
		t.Helper()
		for _, path := range []string{"/connections/" + name, "/connections/" + name + "/channels", "/channels/" + name + "%20(1)"} {
			body := w.as(user, "GET", path+"?columns=node,user", "").body
			if strings.Trim(body, "[]") != fmt.Sprintf(`{"node":%q,"user":%q}`, node, owner) {
				t.Errorf("%s asks %s for %s: %s", user, w.Node, path, body)
			}
		}
	}
	shows(a, "guest", "guest", "a")
	shows(b, "guest", "guest", "b")
	ask := a.Nodes.Ask
	a.Nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) { // the sessions of each world are on its node 1
		said, err := ask(ctx, node, question)
		return bytes.ReplaceAll(said, []byte(`"node":1`), []byte(`"node":2`)), err
	}
	if got := a.do(200, "GET", "/channels/"+name+"%20(1)", "").body; !strings.Contains(got, "guest@a") || strings.Contains(got, "guest@b") {
		t.Errorf("the consumers of another node's channel: %s", got)
	}
	for _, user := range []string{"tenant", "watcher"} {
		connect(b, user)
		if user == "tenant" {
			shows(a, user, user, "b")
		}
		if r := a.as(user, "DELETE", "/connections/"+name, ""); r.status != 204 {
			t.Fatalf("%s: %v", user, r)
		}
		left := a.do(200, "GET", "/connections/username/guest?columns=node,state", "").body
		if left != `[{"node":"a","state":"running"},{"node":"b","state":"running"}]` {
			t.Fatalf("%s has closed another's connection: %s", user, left)
		}
		a.eventually("the user's own is closed", func() bool {
			return !strings.Contains(a.do(200, "GET", "/connections/username/"+user, "").body, `"running"`)
		})
	}
}

// TestListsThatWaitDelayNoOthers, though they are as many as may be built at a time.
func TestListsThatWaitDelayNoOthers(t *testing.T) {
	for path, question := range map[string]string{"/queues": "queues", "/exchanges": "exchanges", "/vhosts": "vhosts", "/connections": "objects"} {
		a, leader := movingQueue(t)
		leader.Store(2)
		a.Nodes.Nodes = func() []cluster.Node { return []cluster.Node{{ID: 1, Alive: true}, {ID: 2, Alive: true}} }
		ask, stalled := a.Nodes.Ask, make(chan struct{})
		var waiting, listed atomic.Int64
		a.Nodes.Ask = func(ctx context.Context, node uint64, asked []byte) ([]byte, error) {
			if bytes.Contains(asked, []byte(`"ask":"`+question+`"`)) {
				waiting.Add(1)
				<-stalled
			}
			return ask(ctx, node, asked)
		}
		func() {
			var lists sync.WaitGroup
			defer lists.Wait()
			defer close(stalled)
			for range runtime.GOMAXPROCS(0) {
				lists.Go(func() { a.as("guest", "GET", path, "") })
			}
			a.eventually(path+" waits", func() bool { return int(waiting.Load()) >= min(runtime.GOMAXPROCS(0), 4) })
			lists.Go(func() { listed.Store(int64(a.as("guest", "GET", "/users", "").status)) })
			a.eventually("users are listed while "+path+" waits", func() bool { return listed.Load() == 200 })
		}()
	}
}

// TestListsOfAStalledGroupDelayNoOthers: they still wait when another list is complete.
func TestListsOfAStalledGroupDelayNoOthers(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	var lists sync.WaitGroup
	defer lists.Wait()
	stalled := make(chan struct{})
	defer close(stalled)
	w.must(w.groups.one.Do(func(*queue.Set) { <-stalled }))
	var begun, ended atomic.Int64
	w.Groups = func() []*group.Group { begun.Add(1); return []*group.Group{w.groups.one} }
	for range runtime.GOMAXPROCS(0) {
		lists.Go(func() { w.as("guest", "GET", "/queues", ""); ended.Add(1) })
	}
	w.eventually("the lists ask the group", func() bool { return int(begun.Load()) >= 2*runtime.GOMAXPROCS(0) })
	if w.get("/users"); ended.Load() > 0 {
		t.Error("the users are listed only once a list of queues has given up")
	}
}
