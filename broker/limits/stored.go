package limits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// Quotas bound what the queues of a vhost keep, or those that a user has declared. Who publishes beyond one rests until there is room.

// quotaNear is the part of a quota that may be used without a warning.
const quotaNear = 0.8

// Quotas are the users and vhosts that have a quota, with what nodes call those of messages and of bytes.
type Quotas struct{ users, vhosts map[string][2]string }

// QuotasOf finds them.
func QuotasOf(c *topology.Catalog) Quotas {
	q := Quotas{map[string][2]string{}, map[string][2]string{}}
	add := func(to map[string][2]string, of Scope, name string, limit func(string) (int64, bool)) {
		_, messages := limit(topology.StoredMessages.String())
		_, bytes := limit(topology.StoredBytes.String())
		if messages || bytes {
			to[name] = [2]string{Key{What: topology.StoredMessages, Of: of, Name: name}.String(), Key{What: topology.StoredBytes, Of: of, Name: name}.String()}
		}
	}
	c.Users(func(u *topology.User) bool { add(q.users, OfUser, u.Name, u.Limit); return true })
	c.VHosts(func(v *topology.VHost) bool { add(q.vhosts, OfVHost, v.Name, v.Limit); return true })
	return q
}

// None tells that nobody has a quota.
func (q *Quotas) None() bool { return len(q.users)+len(q.vhosts) == 0 }

// Count adds what a queue keeps, by its vhost and by who has declared it.
func (q *Quotas) Count(kept map[string]int64, vhost, user string, messages, bytes int64) {
	for _, names := range [][2]string{q.vhosts[vhost], q.users[user]} {
		if names[0] != "" {
			kept[names[0]] += messages
			kept[names[1]] += bytes
		}
	}
}

// Watch makes the buckets of quotas, so that they tell how much is used though nobody publishes here.
func (r *Rates) Watch(c *topology.Catalog, q *Quotas) {
	for of, all := range map[Scope]map[string][2]string{OfUser: q.users, OfVHost: q.vhosts} {
		for name := range all {
			r.Of(c, Key{What: topology.StoredMessages, Of: of, Name: name})
			r.Of(c, Key{What: topology.StoredBytes, Of: of, Name: name})
		}
	}
}

// Store takes how much the queues keep that this node leads, by what nodes call the quotas.
func (r *Rates) Store(kept map[string]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.kept
	r.kept, r.untold = kept, r.untold || before == nil || !maps.Equal(before, kept) // others may know what an earlier life has told
	r.fill(before, kept)
}

// fill tells the buckets of quotas how much all nodes keep now, after a node has told another number, or none any more. The lock is held.
func (r *Rates) fill(before, now map[string]int64) {
	for _, names := range []map[string]int64{before, now} {
		for name := range names {
			rate := r.named[name]
			if rate == nil {
				continue
			}
			if kept, limit, near := rate.keep(r.everywhere(name)); near {
				r.Logger.Warn().Str("limit", rate.With(limit)).Int64("stored", kept).Msg("a quota is nearly used: who publishes beyond it is held back")
			}
		}
	}
}

// everywhere is how much the nodes that live keep. The lock is held.
func (r *Rates) everywhere(name string) int64 {
	sum := r.kept[name]
	for node, kept := range r.others {
		if _, lives := r.lives[node]; lives {
			sum += kept[name]
		}
	}
	return sum
}

// keep notes how much is stored. near tells that it is nearly too much, and was not before.
func (r *Rate) keep(kept int64) (now, limit int64, near bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.near()
	r.kept = kept
	return kept, r.limit, r.near() && !was
}

func (r *Rate) near() bool { return r.limit > 0 && float64(r.kept) >= quotaNear*float64(r.limit) }

// UsedUp tells which quota of a user or a vhost has no room, nil if none. It is for who adds messages without a connection.
func (r *Rates) UsedUp(c *topology.Catalog, user, vhost string) error {
	for _, k := range []Key{{Of: OfVHost, Name: vhost}, {Of: OfUser, Name: user}} {
		for _, k.What = range []topology.Rate{topology.StoredMessages, topology.StoredBytes} {
			if quota := r.Of(c, k); quota != nil && quota.Owed().Rest(time.Now()) > 0 {
				return fmt.Errorf("%s is reached", quota.With(quota.Limit()))
			}
		}
	}
	return nil
}

// Quota is how much of a quota is used.
type Quota struct {
	Key
	Limit, Kept int64
	Near        bool // it is all used, or nearly
}

// Quotas gives all of them, with what the whole cluster keeps.
func (r *Rates) Quotas() (list []Quota) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, rate := range r.all {
		if k.What.Stored() {
			rate.mu.Lock()
			list = append(list, Quota{k, rate.limit, rate.kept, rate.near()})
			rate.mu.Unlock()
		}
	}
	slices.SortFunc(list, func(a, b Quota) int { return cmp.Compare(a.String(), b.String()) })
	return list
}
