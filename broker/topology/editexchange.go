package topology

import (
	"cmp"
	"context"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// ExchangeDeclaration is a request to declare an exchange.
type ExchangeDeclaration struct {
	VHost      string
	Name       string
	Type       string
	Durable    bool
	AutoDelete bool
	Internal   bool
	Arguments  protocol.RawTable // borrowed
}

// DefaultExchange returns an error if name is that of the default exchange, on which the operation is not permitted.
func DefaultExchange(name string) *protocol.Error {
	if name != "" {
		return nil
	}
	return protocol.AccessRefused("operation not permitted on the default exchange")
}

// DeclareExchange creates an exchange, or checks that the existing one is equivalent.
func (e *Editor) DeclareExchange(ctx context.Context, d ExchangeDeclaration, by Actor, durable func(error)) error {
	d.Name = CleanName(d.Name)
	defer e.precomputeName(d.VHost, d.Name).forget()
	plan := func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(d.VHost)
		if v == nil {
			return meta.Txn{}, protocol.NotFound("no vhost '%s'", d.VHost)
		}
		kind, known := matching.Lookup(d.Type)
		if !known {
			return meta.Txn{}, protocol.PreconditionFailed("unknown exchange type '%s'", d.Type)
		}
		if routing := kind.Routing(d.Arguments); routing.Recent && !e.finalised() {
			return meta.Txn{}, protocol.PreconditionFailed("unknown exchange type '%s' until the upgrade is finalised", routing.Name)
		}
		if refusal := DefaultExchange(d.Name); refusal != nil {
			return meta.Txn{}, refusal
		}
		if refusal := by.Authorize(c, v.Name, Configure, "exchange", d.Name); refusal != nil {
			return meta.Txn{}, refusal
		}
		if have := v.Exchange(d.Name); have != nil && !c.doomed(have) {
			return existsPlan(have.key(), have.Revision), orNil(equivalentExchange(have, d))
		}
		if refusal := check.Overlong("exchange name", d.Name); refusal != nil {
			return meta.Txn{}, refusal
		}
		if refusal := e.allowExchange(c, v, kind, d, by); refusal != nil {
			return meta.Txn{}, refusal
		}
		return e.createExchange(c, v, kind, d, by.Name())
	}
	return e.retryUntilPlaced(ctx, func() error { return e.editInLine(ctx, durable, plan) })
}

func (e *Editor) createExchange(c *Catalog, v *VHost, kind matching.Kind, d ExchangeDeclaration, user string) (meta.Txn, error) {
	k := key(sectionExchange, v.Name, d.Name)
	record := ExchangeRecord{
		Type: d.Type, Durable: d.Durable, AutoDelete: d.AutoDelete, Internal: d.Internal, Arguments: d.Arguments, User: user,
		Kept: !d.Durable && e.finalised(),
	}
	if kind.Memory != matching.NoMemory {
		q := &Queue{VHost: v.Name, Name: d.Name}
		q.Durable, q.ID = record.stored(), randomID()
		group, err := e.place(c, q, check.ExchangeName(v.Name, d.Name))
		if err != nil {
			return meta.Txn{}, err
		}
		record.Behind = &MemoryRecord{ID: q.ID, Group: group}
	}
	absent := meta.Guard{Key: k}
	if e.ExchangeLimit > 0 {
		absent = e.guardCount(absent, c, e.ExchangeLimit-c.exchangeCount(), sectionExchange)
	}
	return meta.Txn{Guards: []meta.Guard{v.guard(), absent}, Ops: []meta.Op{put(k, &record, !e.outlivesNode(&record))}}, nil
}

// outlivesNode reports whether an exchange outlives the node on which it is declared.
func (e *Editor) outlivesNode(x *ExchangeRecord) bool {
	return x.stored() || e.Shared && x.Behind == nil
}

func (e *Editor) allowExchange(c *Catalog, v *VHost, kind matching.Kind, d ExchangeDeclaration, by Actor) *protocol.Error {
	if strings.HasPrefix(d.Name, reserved) {
		return protocol.AccessRefused("exchange name '%s' contains reserved prefix 'amq.*'", d.Name)
	}
	if value, ok := d.Arguments.Lookup(argAlternate); ok {
		name, isText := value.Decode().(string)
		if !isText {
			return protocol.PreconditionFailed("invalid type '%s' for arg 'alternate-exchange' in %s", value.TypeName(), check.ExchangeName(v.Name, d.Name))
		}
		if refusal := by.Authorize(c, v.Name, Read, "exchange", d.Name); refusal != nil {
			return refusal
		}
		if refusal := by.Authorize(c, v.Name, Write, "exchange", name); refusal != nil {
			return refusal
		}
	}
	if _, refusal := kind.New(d.Arguments); refusal != nil {
		return refusal
	}
	x := &Exchange{Name: d.Name}
	if refusal := v.checkNamePolicies(check.ExchangeName(v.Name, d.Name), d.Name, d.Arguments.Decode(), x.fits, by); refusal != nil {
		return refusal
	}
	if e.ExchangeLimit > 0 && c.exchangeCount() >= e.ExchangeLimit {
		return protocol.PreconditionFailed("cannot declare %s: exchange limit of %d is reached", check.ExchangeName(v.Name, d.Name), e.ExchangeLimit)
	}
	return nil
}

// exchangeCount returns the number of exchanges in all vhosts.
func (c *Catalog) exchangeCount() (count int64) {
	for v := range c.VHosts {
		count += int64(v.ExchangeCount())
	}
	return count
}

func equivalentExchange(have *Exchange, d ExchangeDeclaration) *protocol.Error {
	where := check.ExchangeName(have.VHost, have.Name)
	if have.Type != d.Type {
		return check.Inequivalent("type", where, "'"+erlang.Atom(d.Type)+"'", "'"+erlang.Atom(have.Type)+"'")
	}
	return cmp.Or(
		check.EquivalentFlag("durable", where, have.Durable, d.Durable),
		check.EquivalentFlag("auto_delete", where, have.AutoDelete, d.AutoDelete),
		check.EquivalentFlag("internal", where, have.Internal, d.Internal),
		check.EquivalentArgument(argAlternate, where, have.Table, d.Arguments.Decode()),
	)
}

// DeleteExchange removes an exchange and its bindings. A missing exchange is not an error. Call WaitUntilRouted first.
func (e *Editor) DeleteExchange(ctx context.Context, vhost, name string, ifUnused bool, by Actor, durable func(error)) error {
	name = CleanName(name)
	return e.edit(ctx, durable, func(c *Catalog) (meta.Txn, error) {
		if refusal := DefaultExchange(name); refusal != nil {
			return meta.Txn{}, refusal
		}
		if strings.HasPrefix(name, reserved) {
			return meta.Txn{}, protocol.AccessRefused("deletion of system %s not allowed", check.ExchangeName(vhost, name))
		}
		if refusal := by.Authorize(c, vhost, Configure, "exchange", name); refusal != nil {
			return meta.Txn{}, refusal
		}
		v := c.VHost(vhost)
		x := v.Exchange(name)
		if x == nil {
			return meta.Txn{}, nil
		}
		if ifUnused && x.outgoing.Len() > 0 {
			return meta.Txn{}, protocol.PreconditionFailed("%s in use", check.ExchangeName(vhost, name))
		}
		r := e.removalIn(c, v)
		r.exchange(x)
		return r.txn, nil
	})
}

// DeleteExchangeOf removes the exchange that a hidden queue belongs to. A later exchange of the same name stays.
func (e *Editor) DeleteExchangeOf(ctx context.Context, memory *Queue) error {
	return e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(memory.VHost)
		r := e.removalIn(c, v)
		if x := v.Exchange(memory.Name); x != nil && x.Memory != nil && x.Memory.ID == memory.ID {
			r.exchange(x)
		}
		return r.txn, nil
	})
}
