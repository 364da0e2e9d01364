package limits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// Quotas bound what is stored in the queues of a vhost, or in those that a user has declared. A publisher over quota is throttled until there is space.

// quotaNear is the fraction of a quota that may be used without a warning.
const quotaNear = 0.8

// Quotas maps the users and vhosts that have a quota to the shared names of their message and byte quotas.
type Quotas struct{ users, vhosts map[string][2]string }

// QuotasOf returns the quotas in a Catalog.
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

// None reports whether there are no quotas.
func (q *Quotas) None() bool { return len(q.users)+len(q.vhosts) == 0 }

// Count adds what a queue stores to the quotas of its vhost and of the user who declared it.
func (q *Quotas) Count(kept map[string]int64, vhost, user string, messages, bytes int64) {
	for _, names := range [][2]string{q.vhosts[vhost], q.users[user]} {
		if names[0] != "" {
			kept[names[0]] += messages
			kept[names[1]] += bytes
		}
	}
}

// Watch creates the buckets of all quotas, so that they report usage even if no client publishes on this node.
func (r *Rates) Watch(c *topology.Catalog, q *Quotas) {
	for of, all := range map[Scope]map[string][2]string{OfUser: q.users, OfVHost: q.vhosts} {
		for name := range all {
			r.Of(c, Key{What: topology.StoredMessages, Of: of, Name: name})
			r.Of(c, Key{What: topology.StoredBytes, Of: of, Name: name})
		}
	}
}

// Led is the quota usage of a group whose leadership can move to another node.
type Led struct {
	Group uint64           `json:"group"`
	Entry uint64           `json:"entry"` // the newest log entry included
	Kept  map[string]int64 `json:"kept"`
}

func (l Led) equal(m Led) bool {
	return l.Group == m.Group && l.Entry == m.Entry && maps.Equal(l.Kept, m.Kept)
}

// stored is the quota usage that one node reports, by shared name.
type stored struct {
	Own map[string]int64 `json:"stored"` // in groups that no other node can lead; null: unchanged
	Led []Led            `json:"led,omitempty"`
}

// Store sets the quota usage of the groups that only this node has, and of the other groups that it leads.
func (r *Rates) Store(own map[string]int64, led ...Led) {
	r.mu.Lock()
	defer r.mu.Unlock()
	same := r.kept.Own != nil && maps.Equal(r.kept.Own, own) && slices.EqualFunc(r.kept.Led, led, Led.equal) // other nodes may still have the numbers of an earlier life
	r.kept, r.keptChanged = stored{own, led}, r.keptChanged || !same
	r.updateQuotas()
}

// updateQuotas passes the cluster-wide usage to the quota buckets, after a node has reported new numbers or has died. The lock is held.
func (r *Rates) updateQuotas() {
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

// everywhere returns the total usage of all live nodes. Each group counts once, by its newest leader's report, since a dead leader does not
// retract its own. The lock is held.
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

// keep sets the stored amount. near reports whether it has just reached quotaNear.
func (r *Rate) keep(kept int64) (limit int64, near bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.near()
	r.kept = kept
	return r.limit, r.near() && !was
}

func (r *Rate) near() bool { return r.limit > 0 && float64(r.kept) >= quotaNear*float64(r.limit) }

// UsedUp returns an error that names an exhausted quota of the user or the vhost, or nil. It is for code that adds messages without a connection.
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

// Quota is the usage of a quota.
type Quota struct {
	Key
	Limit, Kept int64
	Near        bool // it is exhausted, or nearly
}

// Quotas returns all quotas, with their cluster-wide usage.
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
