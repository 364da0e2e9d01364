package topology

import (
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/store/meta"
)

// Newcomer is a default user of new vhosts whose name matches. It is granted permissions there, and created if it does not exist.
type Newcomer struct {
	Name                   string
	VHosts                 *pattern.Pattern // matches vhost names
	Configure, Write, Read string
	// Record builds the user's record. It is called only if the user does not exist, since hashing a password is slow.
	Record func() (UserRecord, error)
}

// newcomers returns the default users of a vhost, and records for those that do not exist yet.
func (e *Editor) newcomers(vhost string) (list []Newcomer, records map[string]*UserRecord, err error) {
	c := e.Catalog()
	records = map[string]*UserRecord{}
	for _, n := range e.Newcomers {
		if !n.VHosts.Match(vhost) {
			continue
		}
		list = append(list, n)
		if c.User(n.Name) != nil {
			continue
		}
		record, err := n.Record()
		if err != nil {
			return nil, nil, err
		}
		records[n.Name] = &record
	}
	return list, records, nil
}

// addNewcomers adds the default users and their permissions to the transaction that creates a vhost.
func addNewcomers(txn *meta.Txn, c *Catalog, vhost string, list []Newcomer, records map[string]*UserRecord) {
	for _, n := range list {
		k, permission := key(sectionUser, n.Name), key(sectionPermission, vhost, n.Name)
		u, record := c.User(n.Name), records[n.Name]
		switch {
		case u != nil:
			guard := u.guard()
			guard.For = permission
			txn.Guards = append(txn.Guards, guard)
		case record != nil:
			txn.Guards = append(txn.Guards, meta.Guard{Key: k})
			txn.Ops = append(txn.Ops, put(k, record, false))
		default: // deleted a moment ago
			continue
		}
		txn.Ops = append(txn.Ops, put(permission, &permissionRecord{n.Configure, n.Write, n.Read}, false))
	}
}
