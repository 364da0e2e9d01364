package etcdmeta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// How long it rests before it tries again. etcd takes one new member at a time, and only when all it has are well.
const (
	growPause = time.Second
	votePause = 100 * time.Millisecond
)

// growTime bounds one try.
const growTime = 5 * time.Second

// Grow makes a member that has no data yet one of the etcd that the client is connected to: at first without a vote. It is
// called before Embed, and does nothing for a member that has data. What was begun before a crash is gone on with.
func (o *EmbedOptions) Grow(ctx context.Context, client *clientv3.Client) error {
	if !o.Fresh() {
		return nil
	}
	_, peer := o.advertised()
	absent := absentees{}
	return again(ctx, growPause, "adding a member to etcd", func(ctx context.Context) (bool, error) {
		list, err := client.MemberList(ctx)
		if err != nil {
			return false, err
		}
		members := list.Members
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
			added, err := client.MemberAddAsLearner(ctx, []string{peer})
			if err != nil {
				return false, err
			}
			members = added.Members
		}
		o.Members, o.Joining = o.initial(members, peer), true
		return true, nil
	})
}

// absentees are members without a vote, by number, and since when nobody listens at their addresses. etcd takes no other new member while it has
// one, and its node, which has not got into the cluster, cannot be forgotten.
type absentees map[uint64]time.Time

// absentTime is how long one of them is waited for.
const absentTime = 20 * time.Second

// remove takes those out of etcd that have been away for too long.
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

// listens reports whether somebody does at a URL.
func listens(at string) bool {
	_, address, _ := strings.Cut(at, "://")
	conn, err := net.DialTimeout("tcp", address, growPause)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// initial is how the cluster is told to a new member: all there are, with itself.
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

// Vote gives the member its vote as soon as it has everything, and waits until it knows of that itself: before, it answers no
// client. One that has it is left alone.
func (e *Embedded) Vote(ctx context.Context, client *clientv3.Client) error {
	return again(ctx, votePause, "giving a member of etcd its vote", func(ctx context.Context) (bool, error) {
		learner, member := e.Learner()
		if !learner {
			return true, nil
		}
		_, err := client.MemberPromote(ctx, member)
		return false, err
	})
}

// Readdress tells the other members where this one is now, if they know it by another address. They would never hear from it but in
// answer to its own calls, and not at all once they have moved too.
func (o *EmbedOptions) Readdress(ctx context.Context, client *clientv3.Client, member uint64) error {
	_, peer := o.advertised()
	return again(ctx, growPause, "telling etcd the address of its member", func(ctx context.Context) (bool, error) {
		list, err := client.MemberList(ctx)
		if err == nil && slices.ContainsFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.ID == member && !slices.Contains(m.PeerURLs, peer) }) {
			_, err = client.MemberUpdate(ctx, member, []string{peer})
		}
		return err == nil || errors.Is(err, rpctypes.ErrPeerURLExist), err
	})
}

// again calls do until it is done or ctx ends.
func again(ctx context.Context, pause time.Duration, what string, do func(context.Context) (done bool, err error)) error {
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

// ClientURLs are where the members that vote are reached as clients.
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

// RemoveMember takes the member of a name out of etcd, and tells whether there is one. If stopped is set, one that listens is refused.
func RemoveMember(ctx context.Context, client *clientv3.Client, name string, stopped bool) (found bool, err error) {
	list, err := client.MemberList(ctx)
	if err != nil {
		return false, unavailable(err)
	}
	at := slices.IndexFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.Name == name })
	if at < 0 {
		return false, nil
	}
	if stopped && slices.ContainsFunc(list.Members[at].PeerURLs, listens) {
		return true, fmt.Errorf("node %s is running: stop it first", name)
	}
	began := time.Now()
	return true, again(ctx, growPause, "removing a member of etcd", func(context.Context) (bool, error) {
		_, err := client.MemberRemove(ctx, list.Members[at].ID)
		return !errors.Is(err, rpctypes.ErrUnhealthy) || time.Since(began) > settleTime, err
	})
}

// settleTime is how long a removal is tried that etcd finds unsafe: it does not count on a member that it has been connected to for less than 5 s.
const settleTime = 7 * time.Second
