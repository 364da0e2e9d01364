package broker

import "github.com/warrenmq/warren/cluster/copies"

// member adapts the individual functions of a Cluster to copies.Member.
type member struct{ *Cluster }

// member returns the cluster's copies.Member, or nil if there is no cluster.
func (c *Cluster) member() copies.Member {
	switch {
	case c == nil:
		return nil
	case c.Member != nil:
		return c.Member
	}
	return member{c}
}

// Has implements copies.Member. It returns false, since Cluster has no function for it.
func (member) Has(uint64) bool { return false }

// Left implements copies.Member.
func (m member) Left(id uint64) bool { return m.Cluster.Left(id) }

// Era implements copies.Member.
func (m member) Era(id uint64) uint64 { return m.Cluster.Era(id) }

// StoredEra implements copies.Member. It knows only open groups, since Cluster has no function for it.
func (m member) StoredEra(id uint64) uint64 { return m.Cluster.Era(id) }

// Advance implements copies.Member.
func (m member) Advance(id, era uint64, keep bool, first []uint64) (bool, error) {
	return m.Cluster.Advance(id, era, keep, first)
}

// Drop implements copies.Member.
func (m member) Drop(id uint64) error { return m.Cluster.Drop(id) }

// Term implements copies.Member.
func (m member) Term(id uint64) (uint64, error) { return m.Cluster.Term(id) }

// Search implements copies.Member.
func (m member) Search(ids []uint64, done func()) { m.Cluster.Search(ids, done) }

// Stuck implements copies.Member.
func (m member) Stuck() error { return m.Cluster.Stuck() }

// Anew implements copies.Member.
func (m member) Anew(why error) { m.Cluster.Anew(why) }

// Look implements copies.Member.
func (m member) Look() { m.Cluster.Look() }

// Spare implements copies.Member.
func (m member) Spare() { m.Cluster.Spare() }
