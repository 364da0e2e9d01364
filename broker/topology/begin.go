package topology

import (
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/store/meta"
)

// VHostLimits are the initial limits, by API name, of new vhosts whose name matches. If several match a vhost, only the first applies.
type VHostLimits struct {
	VHosts *pattern.Pattern // matches vhost names
	Limits map[string]int64
}

// VHostPolicy is an initial operator policy of new vhosts whose name matches.
type VHostPolicy struct {
	Name   string
	VHosts *pattern.Pattern // matches vhost names
	Record PolicyRecord
}

// OperatorPolicy validates an operator policy and returns its record.
func OperatorPolicy(w PolicyWish) (PolicyRecord, error) {
	record, refusal := w.check(true, check.Forbidden(nil))
	return record, orNil(refusal)
}

// createVHost returns the transaction that creates a vhost with its initial exchanges, limits and operator policies.
func (e *Editor) createVHost(c *Catalog, name string, record *VHostRecord) meta.Txn {
	record.DefaultQueueType = e.queueTypeOf(record) // if it followed the node's setting, a change of that would fail every redeclaration
	for _, l := range e.VHostLimits {
		if l.VHosts.Match(name) {
			record.Limits = l.Limits
			break
		}
	}
	k := key(sectionVHost, name)
	absent := meta.Guard{Key: k}
	if e.VHostLimit > 0 {
		absent = e.guardCount(absent, c, e.VHostLimit-int64(c.vhosts.Len()), sectionVHost)
	}
	txn := meta.Txn{Guards: []meta.Guard{absent}, Ops: []meta.Op{put(k, record, false)}}
	for _, x := range predeclared {
		record := ExchangeRecord{Type: x.kind, Durable: true, Internal: x.internal, User: internalUser}
		txn.Ops = append(txn.Ops, put(key(sectionExchange, name, x.name), &record, false))
	}
	for _, own := range e.OwnExchanges[name] {
		txn.Ops = append(txn.Ops, putOwnExchange(name, own))
	}
	for _, p := range e.VHostPolicies {
		if p.VHosts.Match(name) {
			txn.Ops = append(txn.Ops, put(key(sectionOperator, name, p.Name), &p.Record, false))
		}
	}
	return txn
}
