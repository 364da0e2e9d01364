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

// Led is what the queues of a group keep that another node may come to lead.
type Led struct {
	Group uint64           `json:"group"`
	Entry uint64           `json:"entry"` // the newest of its log that is counted
	Kept  map[string]int64 `json:"kept"`
}

func (l Led) equal(m Led) bool {
	return l.Group == m.Group && l.Entry == m.Entry && maps.Equal(l.Kept, m.Kept)
}

// stored is what one node says that queues keep, by what nodes call the quotas.
type stored struct {
	Own map[string]int64 `json:"stored"` // in groups that no other node can lead; null: all is as it was told before
	Led []Led            `json:"led,omitempty"`
}

// Store takes how much the queues keep that this node alone has, and those of the other groups that it leads.
func (r *Rates) Store(own map[string]int64, led ...Led) {
	r.mu.Lock()
	defer r.mu.Unlock()
	same := r.kept.Own != nil && maps.Equal(r.kept.Own, own) && slices.EqualFunc(r.kept.Led, led, Led.equal) // others may know what an earlier life has told
	r.kept, r.untold = stored{own, led}, r.untold || !same
	r.fill()
}

// fill tells the buckets of quotas how much all nodes keep now, after a node has told other numbers, or has gone. The lock is held.
func (r *Rates) fill() {
	before := r.total
	r.total = r.everywhere()
	for _, names := range []map[string]int64{before, r.total} {
		for name := range names {
			rate := r.named[name]
			if rate == nil {
				continue
			}
			if limit, near := rate.keep(r.total[name]); near {
				r.Logger.Warn().Str("limit", rate.With(limit)).Int64("stored", r.total[name]).Msg("a quota is nearly used: who publishes beyond it is held back")
			}
		}
	}
}

// everywhere is how much the nodes that live keep. A group counts once, by its newest leader: one that has died does not take back what
// it has said. The lock is held.
func (r *Rates) everywhere() map[string]int64 {
	sum, newest := map[string]int64{}, map[uint64]Led{}
	add := func(kept map[string]int64) {
		for name, n := range kept {
			sum[name] += n
		}
	}
	take := func(s stored) {
		add(s.Own)
		for _, led := range s.Led {
			if led.Entry >= newest[led.Group].Entry {
				newest[led.Group] = led
			}
		}
	}
	for node, said := range r.others {
		if _, lives := r.lives[node]; lives {
			take(said)
		}
	}
	take(r.kept)
	for _, led := range newest {
		add(led.Kept)
	}
	return sum
}

// keep notes how much is stored. near tells that it is nearly too much, and was not before.
func (r *Rate) keep(kept int64) (limit int64, near bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.near()
	r.kept = kept
	return r.limit, r.near() && !was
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

// Quotas returns all of them, with what the whole cluster keeps.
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
