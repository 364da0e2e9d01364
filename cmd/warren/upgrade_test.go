package main

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/store/format"
)

// released is the binary of the version before; `make upgrade-test` builds it from the repository's history.
var released = flag.String("released", "", "the binary of the released version, for tests of upgrades")

func releasedBinary(t *testing.T) string {
	t.Helper()
	if *released == "" {
		t.Skip("make upgrade-test builds the released version, and runs this")
	}
	return *released
}

// rolling is a cluster under load whose nodes are brought to other versions.
type rolling struct {
	*trio
	victims []*victim
	over    chan struct{}
	clients sync.WaitGroup
}

// load publishes to queues and consumes from them, each client at the node it was given, until over. The queues are there before the first
// node goes: the released version ends the connection of who declares while etcd has no leader.
func (r *rolling) load() {
	first := r.at(r.t, 0)
	for i := range 2 * len(r.nodes) {
		v := newVictim(fmt.Sprint("upgrade", i))
		_, err := first.QueueDeclare(v.name, true, false, false, false, nil)
		first.must(err)
		v.pace = time.NewTicker(2 * time.Millisecond).C
		r.victims = append(r.victims, v)
		r.clients.Go(func() { r.client(i, func(ch *amqp.Channel) { v.produce(r.t, ch, func() {}) }) })
		r.clients.Go(func() { r.client(i+1, func(ch *amqp.Channel) { v.consume(r.t, ch) }) })
	}
}

// client keeps using a channel. Its connection ends for no other reason than that its node does: the client then hears 320.
func (r *rolling) client(at int, use func(*amqp.Channel)) {
	where := func() string { // where a client would be sent next
		at++
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.nodes[at%len(r.nodes)].addr
	}
	again(where, r.over, func(ch *amqp.Channel) {
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		use(ch)
		var why *amqp.Error
		if why = <-closed; why == nil {
			return // the test has ended
		}
		if why.Code != amqp.ConnectionForced && !errors.Is(why, amqp.ErrClosed) {
			r.t.Errorf("a client's connection ended with %v", why)
		}
	})
}

// confirmed is how many messages were.
func (r *rolling) confirmed() (sum int) {
	for _, v := range r.victims {
		v.mu.Lock()
		sum += v.total
		v.mu.Unlock()
	}
	return sum
}

// replace stops one node after another, and starts it with another binary.
func (r *rolling) replace(binary, name string) {
	r.t.Helper()
	for i := range r.nodes {
		r.replaceNode(i, binary, name)
	}
}

func (r *rolling) replaceNode(i int, binary, name string) {
	r.t.Helper()
	r.nodes[i].stop()
	r.runs[i] = binary
	r.begin(i)
	r.nodes[i].ready()
	from := r.confirmed()
	within(r.t, clusterPatience, "publishing goes on", func() bool { return r.confirmed() > from+500 })
	r.strong()
	r.t.Logf("node %d runs the %s version; %d messages are confirmed", i+1, name, r.confirmed())
}

// strong waits until every group has all its members, so that the next node may go.
func (r *rolling) strong() {
	r.t.Helper()
	within(r.t, clusterPatience, "every group is at its strength", func() bool {
		status, said := r.api(r.t, 0, "GET", "warren/doctor", nil)
		return status == 200 && !strings.Contains(fmt.Sprint(field(said, "findings")), "group")
	})
}

// judge ends the load, and compares what the queues have delivered with what was confirmed.
func (r *rolling) judge(after string) {
	r.t.Helper()
	close(r.over)
	r.clients.Wait()
	var names []string
	for _, v := range r.victims {
		names = append(names, v.name)
	}
	r.settle(names)
	sum := victim{}
	for _, v := range r.victims {
		v.empty(r.t, r.nodes[0])
		sum.add(v)
	}
	sum.judge(r.t, after)
}

// format gives the state of the newest format on a node.
func (r *rolling) format(node int) any {
	list, _ := r.does(r.t, node, "GET", "feature-flags", nil).([]any)
	for _, f := range list {
		if field(f, "name") == format.Newest.Flag() {
			return field(f, "state")
		}
	}
	return "not known"
}

// TestUpgradeOfACluster brings three nodes of the released version to this one, one after another, back, and up again, under load.
// Nothing is lost, and clients hear of nothing but the end of their own node. Then the upgrade is finalised, and there is no way
// back.
func TestUpgradeOfACluster(t *testing.T) {
	before := releasedBinary(t)
	r := &rolling{trio: &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), runs: map[int]string{0: before, 1: before, 2: before}}, over: make(chan struct{})}
	r.hold(3)
	r.start()
	r.load()
	r.replace(binary, "newest")
	r.replace(before, "released")
	r.replace(binary, "newest")
	for i := range r.nodes {
		if state := r.format(i); state != "disabled" {
			t.Errorf("node %d: the newest format is %v before anybody has finalised the upgrade", i+1, state)
		}
	}
	r.does(t, 1, "PUT", "feature-flags/all/enable", nil)
	within(t, clusterPatience, "all nodes are in the newest format", func() bool {
		return r.format(0) == "enabled" && r.format(1) == "enabled" && r.format(2) == "enabled"
	})
	from := r.confirmed()
	within(t, clusterPatience, "publishing goes on", func() bool { return r.confirmed() > from+1000 })
	r.nodes[2].stop()
	r.runs[2] = before
	r.begin(2)
	if code, said := r.nodes[2].ends(), r.nodes[2].stderr.String(); code != 1 || !strings.Contains(said, "a newer Warren has written") {
		t.Errorf("the released version ends with %d behind the upgrade: %s", code, said)
	}
	r.runs[2] = binary
	r.begin(2)
	r.nodes[2].ready()
	r.judge("nine changes of version")
}

// TestUpgradeDuringAChangeOfMembers: a fourth node joins, and is given members of the other three under load. Each of those is upgraded as
// soon as a group has removed it, at times before it has dropped its copy. The moves end, and nothing is lost.
func TestUpgradeDuringAChangeOfMembers(t *testing.T) {
	before := releasedBinary(t)
	runs := map[int]string{0: before, 1: before, 2: before, 3: before}
	r := &rolling{trio: &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), runs: runs}, over: make(chan struct{})}
	r.hold(3)
	r.start()
	var founded []int // the lengths of the logs: members have also moved while the cluster was founded
	for _, p := range r.nodes {
		founded = append(founded, len(p.stdout.String()))
	}
	r.addWithoutEtcd()
	r.load()
	for range 3 {
		i := r.nextRemoved(founded)
		earlier := r.nodes[i]
		r.replaceNode(i, binary, "newest")
		within(t, clusterPatience, "the removed member drops its copy", func() bool {
			return !keepsARemovedCopy(earlier.stdout.String()[founded[i]:] + r.nodes[i].stdout.String())
		})
	}
	r.flags = []string{} // the fourth has no member of etcd
	r.replaceNode(3, binary, "newest")
	within(t, clusterPatience, "the moves end", func() bool {
		groups, _ := r.does(t, 0, "GET", "warren/groups", nil).([]any)
		return len(groups) > 0 && !slices.ContainsFunc(groups, func(g any) bool { return field(g, "moving") != false })
	})
	r.judge("an upgrade during a change of members")
}

var leavingLine = regexp.MustCompile(`this node (is no longer a member of|has left) the group group=(\d+)`)

// keepsARemovedCopy reports whether a node's log has a removal from a group whose copy it has not dropped since.
func keepsARemovedCopy(log string) bool {
	kept := map[string]bool{}
	for _, line := range leavingLine.FindAllStringSubmatch(log, -1) {
		if kept[line[2]] = true; line[1] == "has left" {
			delete(kept, line[2])
		}
	}
	return len(kept) > 0
}

// nextRemoved waits for a node of the released version whose log shows a removal after its offset in from.
func (r *rolling) nextRemoved(from []int) (node int) {
	r.t.Helper()
	within(r.t, clusterPatience, "a member is removed", func() bool {
		for node = range from {
			if r.runs[node] != binary && leavingLine.MatchString(r.nodes[node].stdout.String()[from[node]:]) {
				return true
			}
		}
		return false
	})
	return node
}

// TestUpgradeOfABroker: a broker alone goes over to the newest format at its second start with this version. Until then the released
// version opens the directory, also one that was left without warning.
func TestUpgradeOfABroker(t *testing.T) {
	t.Run("stopped", func(t *testing.T) { upgradeABroker(t, func(p *process) { p.stop() }) })
	t.Run("killed", func(t *testing.T) { upgradeABroker(t, func(p *process) { p.kill() }) })
}

func upgradeABroker(t *testing.T, end func(*process)) {
	before, dir := releasedBinary(t), t.TempDir()
	start := func(program string) *process {
		p := launchCommand(t, dir, []string{program, "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--data-dir", filepath.Join(dir, "data")})
		return p
	}
	serves := func(program string, messages int) {
		t.Helper()
		p := start(program)
		p.ready()
		p.addr = listening.FindStringSubmatch(p.stdout.String())[1]
		ch := p.channel()
		if err := ch.Confirm(false); err != nil {
			t.Fatal(err)
		}
		q, err := ch.QueueDeclare("kept", true, false, false, false, nil)
		if err != nil || q.Messages != messages {
			t.Fatalf("%d messages, %v; there should be %d", q.Messages, err, messages)
		}
		c, err := ch.PublishWithDeferredConfirm("", "kept", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent})
		if err != nil || !c.Wait() {
			t.Fatal("not confirmed", err)
		}
		if messages == 1 { // this is no second start
			command(t, "ctl", "--data-dir", filepath.Join(dir, "data"), "stop_app")
			command(t, "ctl", "--data-dir", filepath.Join(dir, "data"), "start_app")
		}
		end(p)
	}
	for i, program := range []string{before, binary, before, binary, binary} {
		serves(program, i)
	}
	p := start(before)
	if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, "a newer Warren has written") {
		t.Errorf("the released version ends with %d behind the upgrade: %s", code, said)
	}
	serves(binary, 5)
}

// TestNoFindingsAreAnEmptyList: scripts go through the doctor's findings without asking whether there are any.
func TestNoFindingsAreAnEmptyList(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral", "--metrics-listen", "")
	if _, said := p.ask("/warren/doctor"); !strings.Contains(said, `"findings":[]`) {
		t.Errorf("the doctor says %s", said)
	}
	p.stop()
}

// TestTheFirstDefaultNameIsStillUnderstood: it means a node that has the default name, and no other.
func TestTheFirstDefaultNameIsStillUnderstood(t *testing.T) {
	for name, meant := range map[string]bool{"rabbit@localhost": true, "hare@localhost": false} {
		dir := t.TempDir()
		data := filepath.Join(dir, "data")
		p := run(t, dir, "--data-dir", data, "--node-name", name, "--metrics-listen", "")
		if status, said := p.ask("/nodes/warren@localhost"); meant != (status == 200) {
			t.Errorf("%s answers %d: %s", name, status, said)
		}
		ping := launch(t, dir, "ctl", "--data-dir", data, "-n", "warren@localhost", "ping")
		if code := ping.ends(); meant != (code == 0) {
			t.Errorf("%s: ping ends with %d: %s", name, code, ping.stderr.String())
		}
		p.stop()
	}
}
