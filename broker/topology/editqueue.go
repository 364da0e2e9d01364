package topology

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// QueueDeclaration is a request to declare a queue.
type QueueDeclaration struct {
	VHost      string
	Name       string // "": the broker generates a name
	Durable    bool
	Exclusive  bool
	AutoDelete bool
	Arguments  protocol.RawTable // borrowed
	Owner      Owner             // the connection, for an exclusive queue
	Generated  string            // the generated name, if a retry must use the same one; "": any
	Leader     uint64            // the node that should lead it; 0: its locator decides
}

// reserved is the prefix of names that only the broker may assign.
const reserved = "amq."

// namePrefixMax is the maximum length of x-name-prefix, in bytes.
const namePrefixMax = 64

// GenerateName sets Generated if the declaration has no name yet. It begins with the argument x-name-prefix, as from RabbitMQ 4.4 on.
func (d *QueueDeclaration) GenerateName() *protocol.Error {
	if CleanName(d.Name) != "" || d.Generated != "" {
		return nil
	}
	value, _ := d.Arguments.Decode().Get("x-name-prefix")
	given, _ := value.(string)
	prefix := CleanName(given)
	switch {
	case len(given) > namePrefixMax:
		return protocol.PreconditionFailed("Queue name prefix '%s' exceeds the %d-byte limit", prefix, namePrefixMax)
	case strings.HasPrefix(prefix, reserved+"rabbitmq."): // the name could be taken for one of DirectReplyTo
		return protocol.AccessRefused("queue name prefix '%s' contains reserved prefix 'amq.rabbitmq.*'", prefix)
	}
	d.Generated = RandomName(cmp.Or(prefix, "amq.gen") + "-")
	return nil
}

// DirectReplyTo is the name, and the prefix of names, of the pseudo-queue for direct replies.
const DirectReplyTo = "amq.rabbitmq.reply-to"

// CleanName drops the line breaks that RabbitMQ drops from names in declarations, bindings and deletions.
func CleanName(name string) string {
	if !strings.ContainsAny(name, "\r\n") {
		return name
	}
	return strings.NewReplacer("\r", "", "\n", "").Replace(name)
}

// DeclareQueue creates a queue, or checks that the existing one is equivalent. durable is called when the reply may be sent.
func (e *Editor) DeclareQueue(ctx context.Context, d QueueDeclaration, by Actor, durable func(error)) (*Queue, error) {
	d.Name = CleanName(d.Name)
	if refusal := d.GenerateName(); refusal != nil {
		return nil, refusal
	}
	generated := d.Name == ""
	name := d.Name
	defer e.precomputeName(d.VHost, name).forget()
	var found *Queue
	plan := func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(d.VHost)
		if v == nil {
			return meta.Txn{}, protocol.NotFound("no vhost '%s'", d.VHost)
		}
		want, refusal := e.requestedQueue(v, d)
		if refusal != nil {
			return meta.Txn{}, refusal
		}
		if generated {
			name = d.Generated
		} else if strings.HasPrefix(name, reserved) {
			return meta.Txn{}, protocol.AccessRefused("queue name '%s' contains reserved prefix 'amq.*'", name)
		}
		want.Name = name
		if refusal := by.Authorize(c, v.Name, Configure, "queue", name); refusal != nil {
			return meta.Txn{}, refusal
		}
		if have := v.Queue(name); have != nil {
			found = have
			return existsPlan(key(sectionQueue, v.Name, name), have.Revision), orNil(e.equivalentQueue(have, want))
		}
		if refusal := check.Overlong("queue name", name); refusal != nil {
			return meta.Txn{}, refusal
		}
		found = want
		return e.createQueue(c, v, want, by)
	}
	if err := e.retryUntilPlaced(ctx, func() error { return e.editInLine(ctx, durable, plan) }); err != nil {
		return nil, err
	}
	if q := e.Catalog().QueueByID(found.ID); q != nil {
		return q, nil
	}
	gone := *found // deleted in the meantime, but the declaration succeeded
	gone.Revision = e.Catalog().Revision
	return &gone, nil
}

// orNil converts a *protocol.Error to an error, avoiding a non-nil interface that holds a nil pointer.
func orNil(refusal *protocol.Error) error {
	if refusal == nil {
		return nil
	}
	return refusal
}

// requestedQueue is the queue that a declaration asks for, its type resolved.
func (e *Editor) requestedQueue(v *VHost, d QueueDeclaration) (*Queue, *protocol.Error) {
	q := &Queue{VHost: v.Name, Name: d.Name, leader: d.Leader, incoming: noEdges}
	q.Durable, q.AutoDelete, q.Exclusive = d.Durable && !d.Exclusive, d.AutoDelete, d.Exclusive
	if d.Exclusive {
		q.Owner = d.Owner
	}
	q.Table = d.Arguments.Decode()
	value, given := q.Table.Get("x-queue-type")
	text, isText := value.(string)
	if !given || isText && (text == "" || text == "undefined") { // make the default type explicit
		text = e.defaultType(v, q)
		q.Table = withType(q.Table, text)
	}
	q.Type = text
	q.Arguments = q.Table.Raw()
	if d.Name != "" || text == "classic" {
		return q, nil
	}
	if driver, known := check.QueueTypes[text]; known {
		return nil, protocol.PreconditionFailed("Cannot declare a server-named queue for type %s", driver)
	}
	return nil, protocol.PreconditionFailed("unknown queue type '%s'", check.Show(value))
}

func withType(t protocol.Table, queueType string) protocol.Table {
	others := slices.DeleteFunc(slices.Clone(t), func(f protocol.Field) bool { return f.Key == "x-queue-type" })
	return append(others, field("x-queue-type", queueType))
}

// wrongType returns an error if a new queue's x-queue-type is invalid.
func wrongType(where string, q *Queue) *protocol.Error {
	if _, known := check.QueueTypes[q.Type]; known {
		return nil
	}
	value, _ := q.Table.Get("x-queue-type")
	if _, isText := value.(string); !isText {
		return protocol.PreconditionFailed("invalid arg 'x-queue-type' for %s: {unacceptable_type,%s}", where, protocol.TypeName(value))
	}
	return protocol.PreconditionFailed(`invalid arg 'x-queue-type' for %s: "unsupported queue type '%s'"`, where, q.Type)
}

// defaultType returns the vhost's default queue type, if the queue's flags allow that type.
func (e *Editor) defaultType(v *VHost, q *Queue) string {
	if q.Name == "" || !q.Durable || q.Exclusive || q.AutoDelete {
		return "classic"
	}
	return e.queueTypeOf(&v.VHostRecord)
}

// queueTypeOf returns the default queue type of a vhost, or else of the node. Vhosts of the first release may have none.
func (e *Editor) queueTypeOf(r *VHostRecord) string {
	for _, name := range [...]string{r.DefaultQueueType, e.DefaultQueueType} {
		if _, known := check.QueueTypes[name]; known {
			return name
		}
	}
	return "classic"
}

// locked is the error for a connection that does not own an exclusive queue.
func locked(q *Queue) *protocol.Error {
	return protocol.ResourceLocked("cannot obtain exclusive access to locked %s. It could be originally declared on another connection or the exclusive property value does not match that of the original declaration.", check.QueueName(q.VHost, q.Name))
}

// Locked returns an error if the queue is exclusive and by is not its owner.
func (q *Queue) Locked(by Owner) *protocol.Error {
	if q.Exclusive && q.Owner != by {
		return locked(q)
	}
	return nil
}

func (e *Editor) equivalentQueue(have, want *Queue) *protocol.Error {
	where := check.QueueName(have.VHost, have.Name)
	if have.Exclusive != want.Exclusive || have.Exclusive && have.Owner != want.Owner {
		return locked(have)
	}
	if e.RelaxedRedeclaration && have.Type == "quorum" && want.Type == "classic" {
		return check.EquivalentAcrossTypes(where, have.Table, want.Table)
	}
	return cmp.Or(
		check.EquivalentFlag("durable", where, have.Durable, want.Durable),
		check.EquivalentFlag("auto_delete", where, have.AutoDelete, want.AutoDelete),
		check.EquivalentArguments(have.Type, where, have.Table, want.Table),
	)
}

// createQueue validates a new queue and returns the transaction that creates it.
func (e *Editor) createQueue(c *Catalog, v *VHost, q *Queue, by Actor) (meta.Txn, error) {
	if refusal := e.allowQueue(c, v, q, by); refusal != nil {
		return meta.Txn{}, refusal
	}
	q.ID = randomID()
	q.User = by.Name()
	var err error
	if q.Group, err = e.place(c, q, check.QueueName(v.Name, q.Name)); err != nil {
		return meta.Txn{}, err
	}
	k := key(sectionQueue, v.Name, q.Name)
	absent := meta.Guard{Key: k}
	if limit, ok := v.Limit("max-queues"); ok {
		absent = e.guardCount(absent, c, limit-int64(v.QueueCount()), key(sectionQueue, v.Name))
	}
	if e.QueueLimit > 0 {
		absent = e.guardCount(absent, c, e.QueueLimit-int64(c.byID.Len()), sectionQueue)
	}
	return meta.Txn{Guards: []meta.Guard{v.guard(), absent}, Ops: []meta.Op{put(k, &q.QueueRecord, !q.Lasting())}}, nil
}

// allowDeadLetters checks that the actor could itself take the queue's messages and publish them where its arguments send them.
func allowDeadLetters(c *Catalog, v *VHost, q *Queue, exchange string, by Actor) *protocol.Error {
	if refusal := by.Authorize(c, v.Name, Read, "queue", q.Name); refusal != nil {
		return refusal
	}
	if refusal := by.Authorize(c, v.Name, Write, "exchange", exchange); refusal != nil {
		return refusal
	}
	value, _ := q.Table.Get("x-dead-letter-routing-key")
	key, given := value.(string)
	if x := v.Exchange(exchange); given && x != nil && x.Type == "topic" {
		return by.AuthorizeTopic(c, v.Name, Write, exchange, key)
	}
	return nil
}

func (e *Editor) allowQueue(c *Catalog, v *VHost, q *Queue, by Actor) *protocol.Error {
	where := check.QueueName(v.Name, q.Name)
	if refusal := wrongType(where, q); refusal != nil {
		return refusal
	}
	if value, ok := q.Table.Get("x-dead-letter-exchange"); ok {
		name, isText := value.(string)
		if !isText {
			return protocol.PreconditionFailed("invalid type '%s' for arg 'x-dead-letter-exchange' in %s", protocol.TypeName(value), where)
		}
		if refusal := allowDeadLetters(c, v, q, name, by); refusal != nil {
			return refusal
		}
	}
	if _, ok := q.Table.Get("x-queue-master-locator"); ok && e.Forbidden["queue_master_locator"] {
		return check.Deprecated("queue_master_locator")
	}
	if refusal := cmp.Or(check.QueueArguments(q.Type, where, q.Table), checkProperties(q, where)); refusal != nil {
		return refusal
	}
	if refusal := v.checkNamePolicies(where, q.Name, q.Table, q.fits, by); refusal != nil {
		return refusal
	}
	if !q.Durable && !q.Exclusive && e.Forbidden["transient_nonexcl_queues"] {
		return check.Deprecated("transient_nonexcl_queues")
	}
	return e.limitQueues(c, v, q)
}

// checkProperties: only classic queues may be exclusive, auto-deleted or not durable.
func checkProperties(q *Queue, where string) *protocol.Error {
	if q.Type == "classic" {
		return nil
	}
	for _, p := range []struct {
		has  bool
		name string
	}{{q.AutoDelete, "auto-delete"}, {q.Exclusive, "exclusive-owner"}, {!q.Durable, "non-durable"}} {
		if p.has {
			return protocol.PreconditionFailed("invalid property '%s' for %s", p.name, where)
		}
	}
	return nil
}

func (e *Editor) limitQueues(c *Catalog, v *VHost, q *Queue) *protocol.Error {
	if limit, ok := v.Limit("max-queues"); ok && int64(v.QueueCount()) >= limit {
		return protocol.PreconditionFailed("cannot declare queue '%s': queue limit in vhost '%s' (%d) is reached", q.Name, v.Name, limit)
	}
	if e.QueueLimit > 0 && int64(c.byID.Len()) >= e.QueueLimit {
		return protocol.PreconditionFailed("cannot declare queue '%s': queue limit in cluster (%d) is reached", q.Name, e.QueueLimit)
	}
	return nil
}

// RandomName returns prefix followed by 22 random characters.
func RandomName(prefix string) string {
	var b [16]byte
	rand.Read(b[:])
	return prefix + base64.RawURLEncoding.EncodeToString(b[:])
}

func randomID() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])>>1 | 1
}

// DeleteQueue removes a queue and its bindings. Conditions on messages and consumers are checked by the queue machine. It is not an error
// if the queue is gone or has a different id; id 0 matches any. A deadline of ctx holds for the queue however many bindings it has.
func (e *Editor) DeleteQueue(ctx context.Context, vhost, name string, id uint64, durable func(error)) error {
	return e.edit(ctx, durable, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(vhost)
		q := v.Queue(name)
		if q == nil || id != 0 && q.ID != id {
			return meta.Txn{}, nil
		}
		r := e.removalIn(c, v)
		r.reserve(1 + q.BindingCount())
		r.queue(q)
		r.txn.Deadline, _ = ctx.Deadline()
		return r.txn, nil
	})
}

// DeleteQueues removes several queues of a vhost, such as those a connection owned. A change holds up all others of its node, so in a
// cluster it makes many small ones, and a failure may leave some of the queues.
func (e *Editor) DeleteQueues(ctx context.Context, vhost string, ids []uint64, durable func(error)) error {
	for e.Shared {
		n := e.Catalog().fitInOneChange(ids)
		if n == len(ids) {
			break
		}
		if err := e.deleteTogether(ctx, vhost, ids[:n], nil); err != nil {
			return err
		}
		ids = ids[n:]
	}
	return e.deleteTogether(ctx, vhost, ids, durable)
}

// fitInOneChange returns how many of the first queues fit in one transaction of etcd, with their bindings. The first always fits.
func (c *Catalog) fitInOneChange(ids []uint64) int {
	keys := 0
	for i, id := range ids {
		if q := c.QueueByID(id); q != nil {
			keys += 1 + q.BindingCount()
		}
		if keys > batchSize {
			return max(i, 1)
		}
	}
	return len(ids)
}

func (e *Editor) deleteTogether(ctx context.Context, vhost string, ids []uint64, durable func(error)) error {
	return e.editInLine(ctx, durable, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(vhost)
		if v == nil {
			return meta.Txn{}, nil
		}
		r := e.removalIn(c, v)
		for _, id := range ids {
			if q := c.QueueByID(id); q != nil {
				r.queue(q)
			}
		}
		return r.txn, nil
	})
}

// CheckDelete rejects a conditional deletion if the queue's type does not support it.
func (q *Queue) CheckDelete(ifUnused, ifEmpty bool) *protocol.Error {
	if q.Type != "quorum" {
		return nil
	}
	for _, flag := range []struct {
		set  bool
		name string
	}{{ifUnused, "if-unused"}, {ifEmpty, "if-empty"}} {
		if flag.set {
			return protocol.Errorf(protocol.CodeNotImplemented, "cannot delete %s. queue.delete operations with %s flag set are not supported by quorum queues", check.QueueName(q.VHost, q.Name), flag.name)
		}
	}
	return nil
}
