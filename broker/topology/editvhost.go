package topology

import (
	"context"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// predeclared are the exchanges every vhost begins with (spec 3.1.3, and RabbitMQ's own).
var predeclared = []struct {
	name, kind string
	internal   bool
}{
	{"", "direct", false},
	{"amq.direct", "direct", false},
	{"amq.fanout", "fanout", false},
	{"amq.headers", "headers", false},
	{"amq.match", "headers", false},
	{"amq.rabbitmq.trace", "topic", true},
	{"amq.topic", "topic", false},
}

// PutVHost creates a vhost with its exchanges, or applies change to an existing one. created reports which.
func (e *Editor) PutVHost(ctx context.Context, name string, change func(*VHostRecord)) (created bool, err error) {
	var brought []Newcomer
	var records map[string]*UserRecord
	var keys []VHostKey
	if e.Catalog().VHost(name) == nil {
		if brought, records, err = e.newcomers(name); err != nil {
			return false, err
		}
		if keys, err = e.firstKeys(ctx, name, change); err != nil {
			return false, err
		}
	}
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(name)
		created = v == nil
		var record VHostRecord
		if v != nil {
			record = v.clone()
		}
		if change != nil {
			change(&record)
		}
		if _, known := check.QueueTypes[record.DefaultQueueType]; !known && record.DefaultQueueType != "" {
			return meta.Txn{}, protocol.PreconditionFailed("%s is not a valid queue type", record.DefaultQueueType)
		}
		if v != nil && v.DefaultQueueType != "" { // a change does not make it follow the node
			record.DefaultQueueType = e.queueTypeOf(&record)
		}
		if refusal := check.Overlong("vhost name", name); created && refusal != nil {
			return meta.Txn{}, refusal
		}
		if limit := e.VHostLimit; created && limit > 0 && int64(c.vhosts.Len()) >= limit {
			return meta.Txn{}, protocol.PreconditionFailed("cannot create vhost '%s': vhost limit of %d is reached", name, limit)
		}
		if refusal := record.checkEncryption(name, created); refusal != nil {
			return meta.Txn{}, refusal
		}
		if created && len(keys) == 0 && e.encrypts(&record) {
			return meta.Txn{}, protocol.PreconditionFailed("vhost '%s' was deleted a moment ago: try again", name)
		}
		if created {
			record.Keys = keys
			txn := e.createVHost(c, name, &record)
			addNewcomers(&txn, c, name, brought, records)
			return txn, nil
		}
		return putIf(key(sectionVHost, name), &record, v.guard()), nil
	})
	return created, err
}

// internalUser is the actor of changes that the broker makes on its own.
const internalUser = "rmq-internal"

func (r VHostRecord) clone() VHostRecord {
	r.Limits, r.Tags, r.Keys = copyLimits(r.Limits), slices.Clone(r.Tags), slices.Clone(r.Keys)
	return r
}

// copyLimits never returns nil, so that limits can be added.
func copyLimits(limits map[string]int64) map[string]int64 { return maps.Collect(maps.All(limits)) }

// DeleteVHost removes a vhost and everything in it. existed reports whether there was one.
func (e *Editor) DeleteVHost(ctx context.Context, name string) (existed bool, err error) {
	var v *VHost
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		if c.VHost(name) == nil { // if it existed, an attempt whose answer was lost may have deleted it
			return meta.Txn{}, nil
		}
		v, existed = c.VHost(name), true
		if v.Protected {
			return meta.Txn{}, protocol.PreconditionFailed("cannot delete protected virtual host '%s'", name)
		}
		return v.removal(), nil
	})
	if err == nil && existed && v.Encrypted() && e.Encryption.Deleted != nil {
		if err = e.Settled(context.WithoutCancel(ctx)); err == nil { // until then a crash brings it back
			e.Encryption.Deleted(v)
		}
	}
	return existed, err
}

// removal returns the transaction that removes every key of the vhost.
func (v *VHost) removal() meta.Txn {
	txn := meta.Txn{Guards: []meta.Guard{v.guard()}, Ops: []meta.Op{drop(key(sectionVHost, v.Name))}}
	v.pairs(func(key string, _ int64) { txn.Ops = append(txn.Ops, drop(key)) })
	return txn
}
