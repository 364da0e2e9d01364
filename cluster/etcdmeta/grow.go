package etcdmeta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/hosts"
)

// Pauses between retries. etcd accepts one new member at a time, and only while all its members are healthy.
const (
	growPause = time.Second
	votePause = 100 * time.Millisecond
)

// growTime bounds one attempt.
const growTime = 5 * time.Second

// Grow adds a member that has no data yet, as a learner, to the etcd that the client is connected to. It is called before Embed, and does
// nothing for a member that has data. It resumes an addition that a crash interrupted.
func (o *EmbedOptions) Grow(ctx context.Context, client *clientv3.Client) error {
	if !o.Fresh() {
		return nil
	}
	_, peer := o.advertised()
	absent := absentees{}
	return retry(ctx, growPause, "adding a member to etcd", func(ctx context.Context) (bool, error) {
		list, err := client.MemberList(ctx)
		if err != nil {
			return false, err
		}
		members := list.Members
		if err := checkScheme(peer, client.Endpoints(), members); err != nil {
			return true, err
		}
		known := slices.IndexFunc(members, func(m *etcdserverpb.Member) bool { return slices.Contains(m.PeerURLs, peer) })
		if known >= 0 && members[known].Name != "" {
			return true, fmt.Errorf("etcd has a member %s at %s, and its data is not here: run rabbitmqctl forget_cluster_node %[1]s on another node "+
				"(or etcdctl member remove %[3]x), and start this one again", members[known].Name, peer, members[known].ID)
		}
		if slices.ContainsFunc(members, func(m *etcdserverpb.Member) bool { return m.Name == o.Name }) {
			return true, fmt.Errorf("etcd has a member %s already: give this node another node_name", o.Name)
		}
		if known < 0 {
			if err := absent.remove(ctx, client, members); err != nil {
				return false, err
			}
			if members, err = addLearner(ctx, client, peer); err != nil {
				return false, err
			}
		}
		o.Members, o.Joining = o.initial(members, peer), true
		return true, nil
	})
}

// growLease is the ID of the lease that a node holds while it adds its member. It has no keys, and nodes that do not know it are not held up.
const growLease = 1

// addLearner adds a member unless etcd would refuse it because of another learner, and returns all members. A refused addition stays in
// etcd's log: a member that replays it after a restart dials that address ten times a second, and the real member logs each attempt.
func addLearner(ctx context.Context, client *clientv3.Client, peer string) ([]*etcdserverpb.Member, error) {
	_, err := clientv3.RetryLeaseClient(client).LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{ID: growLease, TTL: int64(growTime.Seconds())})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) {
		return nil, errOtherJoins
	}
	if err == nil { // else go on without it: an etcd that is full grants no lease
		defer func() { _, _ = client.Revoke(ctx, growLease) }() // or it expires
	}
	list, err := client.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(list.Members, (*etcdserverpb.Member).GetIsLearner) {
		return nil, errOtherJoins
	}
	added, err := client.MemberAddAsLearner(ctx, []string{peer})
	if err != nil {
		return nil, err
	}
	return added.Members, nil
}

var errOtherJoins = errors.New("another node is joining, and etcd takes one at a time")

// checkScheme keeps a member with TLS out of an etcd without, which can only be an external one. That would give it a vote, and then miss it.
func checkScheme(peer string, urls []string, members []*etcdserverpb.Member) error {
	for _, m := range members {
		urls = slices.Concat(urls, m.PeerURLs)
	}
	plain := func(url string) bool { return strings.HasPrefix(url, "http://") }
	if at := slices.IndexFunc(urls, plain); at >= 0 && !plain(peer) {
		return fmt.Errorf("the cluster has an external etcd, at %s, which an embedded member cannot join: start this node with cluster_listen "+
			"and without etcd_embed", urls[at])
	}
	return nil
}

// absentees maps the IDs of learners to the time since which nothing listens at their addresses. etcd accepts no other new member while it
// has a learner, and one that has never started has no name by which it could be forgotten.
type absentees map[uint64]time.Time

// absentTime is how long an absent learner is waited for.
const absentTime = 20 * time.Second

// remove removes from etcd a learner that has been absent for too long.
func (a absentees) remove(ctx context.Context, client *clientv3.Client, members []*etcdserverpb.Member) error {
	for _, m := range members {
		switch since, known := a[m.ID]; {
		case !m.IsLearner || slices.ContainsFunc(m.PeerURLs, listens):
			delete(a, m.ID)
		case !known:
			a[m.ID] = time.Now()
		case time.Since(since) >= absentTime:
			_, err := client.MemberRemove(ctx, m.ID)
			return err
		}
	}
	return nil
}

// listens reports whether a server is at a URL.
func listens(at string) bool {
	_, address, _ := strings.Cut(at, "://")
	return hosts.Probe(context.Background(), address, growPause) == nil
}

// initial returns the initial cluster for a new member: all members, including itself.
func (o *EmbedOptions) initial(members []*etcdserverpb.Member, peer string) string {
	var list []string
	for _, m := range members {
		name := m.Name
		if slices.Contains(m.PeerURLs, peer) {
			name = o.Name
		}
		for _, url := range m.PeerURLs {
			list = append(list, name+"="+url)
		}
	}
	return strings.Join(list, ",")
}

// Vote promotes the learner as soon as it has caught up, and waits until it has learned of its promotion: until then it serves no clients.
// It does nothing for a voter.
func (e *Embedded) Vote(ctx context.Context, client *clientv3.Client) error {
	return retry(ctx, votePause, "giving a member of etcd its vote", func(ctx context.Context) (bool, error) {
		learner, member := e.Learner()
		if !learner {
			return true, nil
		}
		_, err := client.MemberPromote(ctx, member)
		return false, err
	})
}

// Readdress updates this member's peer URL in etcd if it has changed. Otherwise the other members could only answer its calls, and would
// lose contact altogether once they had moved too.
func (o *EmbedOptions) Readdress(ctx context.Context, client *clientv3.Client, member uint64) error {
	_, peer := o.advertised()
	return retry(ctx, growPause, "telling etcd the address of its member", func(ctx context.Context) (bool, error) {
		list, err := client.MemberList(ctx)
		if err != nil {
			return false, err
		}
		switch at := slices.IndexFunc(list.Members, func(m *etcdserverpb.Member) bool { return slices.Contains(m.PeerURLs, peer) }); {
		case at < 0:
			_, err = client.MemberUpdate(ctx, member, []string{peer})
		case list.Members[at].ID != member: // not left to etcd: an update that it has refused can take effect when a member restarts
			return true, fmt.Errorf("etcd knows another node at %s than the one whose data are in %s: give this node its own data directory and "+
				"its former addresses, or first move the other node to an unused address, or forget it", peer, o.Dir)
		}
		return err == nil || errors.Is(err, rpctypes.ErrPeerURLExist), err
	})
}

// retry calls do until it is done or ctx ends.
func retry(ctx context.Context, pause time.Duration, what string, do func(context.Context) (done bool, err error)) error {
	for {
		once, cancel := context.WithTimeout(ctx, growTime)
		done, err := do(once)
		cancel()
		if done {
			return err
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return fmt.Errorf("%s: %w", what, cmp.Or(err, ctx.Err()))
		}
	}
}

// ClientURLs returns the client URLs of the voters.
func ClientURLs(ctx context.Context, client *clientv3.Client) (list []string, err error) {
	members, err := client.MemberList(ctx)
	if err != nil {
		return nil, unavailable(err)
	}
	for _, m := range members.Members {
		if !m.IsLearner {
			list = append(list, m.ClientURLs...)
		}
	}
	return list, nil
}

// CheckWithout fails unless most of the voters other than a member listen.
func CheckWithout(ctx context.Context, client *clientv3.Client, member uint64) error {
	list, err := client.MemberList(ctx)
	if err != nil {
		return unavailable(err)
	}
	voters := slices.DeleteFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.IsLearner || m.ID == member })
	if len(voters) == 0 {
		return errors.New("etcd would lose its only member, and the cluster its metadata: first add a node with etcd_embed, or remove all other nodes")
	}
	var down []string
	for _, m := range voters {
		if !slices.ContainsFunc(m.PeerURLs, listens) {
			down = append(down, m.Name)
		}
	}
	if 2*len(down) >= len(voters) {
		return fmt.Errorf("etcd would lose its majority: first start or forget %s", strings.Join(down, ", "))
	}
	return nil
}

// RemoveMember removes a member for which is holds, and reports whether there was one. If stopped is set, it fails for one that still listens.
func RemoveMember(ctx context.Context, client *clientv3.Client, is func(*etcdserverpb.Member) bool, stopped bool) (found bool, err error) {
	list, err := client.MemberList(ctx)
	if err != nil {
		return false, unavailable(err)
	}
	at := slices.IndexFunc(list.Members, is)
	if at < 0 {
		return false, nil
	}
	if stopped && slices.ContainsFunc(list.Members[at].PeerURLs, listens) {
		return true, fmt.Errorf("node %s is running: stop it first", list.Members[at].Name)
	}
	began := time.Now()
	return true, retry(ctx, growPause, "removing a member of etcd", func(context.Context) (bool, error) {
		_, err := client.MemberRemove(ctx, list.Members[at].ID)
		return !errors.Is(err, rpctypes.ErrUnhealthy) || time.Since(began) > settleTime, err
	})
}

// settleTime is how long a removal that etcd finds unsafe is retried: etcd does not count a member that has been connected for less than 5 s.
const settleTime = 7 * time.Second
