package topology

import (
	"context"
	"slices"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/store/meta"
)

// Defaults are the initial vhost, user and permissions of an empty broker.
type Defaults struct {
	VHost                  string
	User                   string
	Record                 UserRecord
	Configure, Write, Read string
}

// ClusterID is the global parameter that uniquely identifies this cluster.
const ClusterID = "internal_cluster_id"

// EnsureOwnExchanges creates those of Options.OwnExchanges that are missing in existing vhosts.
func (e *Editor) EnsureOwnExchanges(ctx context.Context) error {
	return e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		var txn meta.Txn
		for vhost, names := range e.OwnExchanges {
			for _, name := range names {
				if v := c.VHost(vhost); v != nil && v.Exchange(name) == nil {
					txn.Guards = append(txn.Guards, meta.Guard{Key: key(sectionExchange, vhost, name)})
					txn.Ops = append(txn.Ops, putOwnExchange(vhost, name))
				}
			}
		}
		return txn, nil
	})
}

func putOwnExchange(vhost, name string) meta.Op {
	return put(key(sectionExchange, vhost, name), &ExchangeRecord{Type: "topic", Durable: true, Internal: true, User: internalUser}, false)
}

// Bootstrap creates the first vhost and user, and the user's permissions, on a broker that has neither vhosts nor users. It is atomic: a
// broker killed during its first start is empty at its second. Newcomers come last, since etcd may not take them all at once.
func (e *Editor) Bootstrap(ctx context.Context, d Defaults) error {
	brought, records, err := e.newcomers(d.VHost)
	if err != nil {
		return err
	}
	keys, err := e.firstKeys(ctx, d.VHost, nil)
	if err != nil {
		return err
	}
	brought = slices.DeleteFunc(brought, func(n Newcomer) bool { return n.Name == d.User })
	return e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		if !c.Empty() {
			return meta.Txn{}, nil
		}
		txn := e.createVHost(c, d.VHost, &VHostRecord{Description: "Default virtual host", Keys: keys})
		txn.Ops = append(txn.Ops, put(key(sectionGlobal, ClusterID), RandomName("rabbitmq-cluster-id-"), false),
			put(key(sectionGlobal, "cluster_tags"), []string{}, false))
		if err := d.addUser(&txn); err != nil {
			return meta.Txn{}, err
		}
		addNewcomers(&txn, c, d.VHost, brought, records)
		return txn, nil
	})
}

// addUser adds the first user, if there is one, and its permissions to a transaction.
func (d *Defaults) addUser(txn *meta.Txn) error {
	if d.User == "" {
		return nil
	}
	for _, text := range []string{d.Configure, d.Write, d.Read} {
		if _, err := pattern.Compile(text); err != nil {
			return &pattern.Error{Pattern: text, Err: err}
		}
	}
	k := key(sectionUser, d.User)
	txn.Guards = append(txn.Guards, meta.Guard{Key: k})
	txn.Ops = append(txn.Ops, put(k, &d.Record, false),
		put(key(sectionPermission, d.VHost, d.User), &permissionRecord{d.Configure, d.Write, d.Read}, false))
	return nil
}
