package topology

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// Actor is the requester of a change. The Editor checks its permissions at the same point as RabbitMQ does.
type Actor interface {
	Name() string
	// Authorize returns an error if the actor may not perform the operation on a resource: kind is "queue" or "exchange".
	Authorize(c *Catalog, vhost string, o Operation, kind, name string) *protocol.Error
	// AuthorizeTopic returns an error if the actor may not use the routing key with a topic exchange.
	AuthorizeTopic(c *Catalog, vhost string, o Operation, exchange, routingKey string) *protocol.Error
}

// Unlimited is an Actor with all permissions. The value is its name.
type Unlimited string

// Name implements Actor.
func (u Unlimited) Name() string { return string(u) }

// Authorize implements Actor.
func (Unlimited) Authorize(*Catalog, string, Operation, string, string) *protocol.Error { return nil }

// AuthorizeTopic implements Actor.
func (Unlimited) AuthorizeTopic(*Catalog, string, Operation, string, string) *protocol.Error {
	return nil
}

// Options are what an Editor needs to know of its node.
type Options struct {
	Node uint64
	// Place chooses the group of a new queue; 0: there is none yet, and Prepare waits for one.
	Place func(c *Catalog, q *Queue) uint64
	// Copies replaces Queue.Copies where Place takes more into account.
	Copies func(c *Catalog, q *Queue) int64
	// Prepare has groups created for queues with this many copies (see Queue.Copies) and waits for the first. nil: there is always a group.
	Prepare func(ctx context.Context, copies int64) error
	// DefaultQueueType is the type of a queue declared without one; "" is classic.
	DefaultQueueType string
	// RelaxedRedeclaration lets a declaration of a classic queue succeed if a quorum queue has that name.
	RelaxedRedeclaration bool
	// OwnExchanges are the names of the internal topic exchanges to which the broker itself publishes, by vhost. They are created with it.
	OwnExchanges map[string][]string
	// ConsumerTimeoutMs is how long a consumer of a quorum queue may take to acknowledge if neither queue nor policy specifies it: 0 is
	// ConsumerTimeoutDefault, negative is unlimited.
	ConsumerTimeoutMs int64
	QueueLimit        int64 // queues in all vhosts; 0: no limit
	ExchangeLimit     int64 // exchanges in all vhosts; 0: no limit
	VHostLimit        int64 // vhosts; 0: no limit
	// Changed is called for every change that this Editor has made, with the requesting user and a function that builds the resulting
	// events. It must not block; it may be nil.
	Changed func(by string, done func() []Event)
	// Churned is called with the numbers of queues that a change by this Editor created and deleted. It must not block; it may be nil.
	Churned func(created, deleted uint64)
	// AwaitRouted waits until the hidden queue of a deduplicating exchange has routed its current messages, or makes no progress. An error
	// means that the wait was aborted. nil: no waiting.
	AwaitRouted func(ctx context.Context, memory *Queue) error
	// AwaitReplay waits until the hidden queue of a recent-history exchange has been replayed to the binding created at revision. nil: no waiting.
	AwaitReplay func(ctx context.Context, memory *Queue, revision int64)
	// Newcomers are the default users of new vhosts.
	Newcomers []Newcomer
	// VHostLimits and VHostPolicies are the initial limits and operator policies of new vhosts.
	VHostLimits   []VHostLimits
	VHostPolicies []VHostPolicy
	// Encryption is for vhosts that are to be encrypted.
	Encryption Encryption
	// Shared means that other nodes use the same metadata. An exchange then belongs to no node and outlives this one.
	Shared bool
	// Others are those other nodes. nil: there are none, or changes do not wait for them.
	Others Others
	// Forbidden are the deprecated features that are not permitted, by name.
	Forbidden map[string]bool
	// Old reports whether the upgrade to format.V3 is still unfinalised. nil: it is finalised.
	Old func() bool
}

func (o *Options) finalised() bool { return o.Old == nil || !o.Old() }

// Editor changes the metadata and provides the newest Catalog. It is safe for concurrent use.
type Editor struct {
	Options
	store   meta.Store
	current atomic.Pointer[Catalog]
	turn    chan struct{} // a lock, held while a change is planned and then committed or batched
	batches batches
	line    line
	doubts  doubts
	pending pendingDeletions

	mu         sync.Mutex // guards what follows
	listeners  []func(Change)
	arrived    chan struct{} // closed when current changes
	unreadable meta.Unreadable
	commits    commits
	swept      time.Time // when the number of orphans last changed
}

// Open loads the metadata and follows it.
func Open(ctx context.Context, store meta.Store, o Options) (*Editor, error) {
	o.ConsumerTimeoutMs = cmp.Or(o.ConsumerTimeoutMs, ConsumerTimeoutDefault)
	e := &Editor{Options: o, store: store, arrived: make(chan struct{}), turn: make(chan struct{}, 1), pending: newPendingDeletions(), unreadable: meta.Unreadable{}}
	e.line.places = make(chan struct{}, linePlaces)
	empty := NewCatalog()
	empty.consumerTimeoutMs = max(o.ConsumerTimeoutMs, queue.None)
	e.current.Store(empty)
	loaded := make(chan struct{})
	defer close(loaded)
	pairs, revision, err := store.Load(ctx, func(event meta.Event) {
		<-loaded
		e.follow(event)
	})
	if err != nil {
		return nil, fmt.Errorf("loading the metadata: %w", err)
	}
	change, err := build(empty, meta.Event{Revision: revision, Changes: pairs}, o.Node)
	if err != nil { // a queue whose record is skipped would count as deleted
		return e, err
	}
	e.current.Store(change.Catalog)
	return e, nil
}

// Catalog returns the newest Catalog.
func (e *Editor) Catalog() *Catalog { return e.current.Load() }

// Listen adds a listener. It is called with every change, in order, before the call that made the change returns. It must not call the Editor.
func (e *Editor) Listen(listener func(Change)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.listeners = append(e.listeners, listener)
}

func (e *Editor) follow(event meta.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change := e.buildReadable(event)
	if change.Catalog.orphans.Len() != e.Catalog().orphans.Len() {
		e.swept = time.Now()
	}
	e.current.Store(change.Catalog)
	close(e.arrived)
	e.arrived = make(chan struct{})
	for _, listener := range e.listeners {
		listener(change)
	}
}

// buildReadable builds the next Catalog from the readable pairs of an event and records the others as unreadable.
func (e *Editor) buildReadable(event meta.Event) Change {
	for i := range event.Changes {
		delete(e.unreadable, event.Changes[i].Key)
	}
	for {
		change, err := build(e.Catalog(), event, e.Node)
		var bad *pairError
		if !errors.As(err, &bad) {
			return change
		}
		e.unreadable[bad.key] = bad.err
		event.Changes = slices.DeleteFunc(slices.Clone(event.Changes), func(kv meta.KV) bool { return kv.Key == bad.key })
	}
}

// Unreadable names the records that the Catalog lacks, or has in an older form, because they cannot be read.
func (e *Editor) Unreadable() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.unreadable.List()
}

// editTime is the timeout of a change if the metadata store does not answer.
const editTime = 5 * time.Second

// edit commits the transaction that plan derives from the newest Catalog, and plans again after a conflict. A plan without ops changes
// nothing. durable, if not nil, is called once the state that edit saw or created is crash-safe and visible on all nodes.
func (e *Editor) edit(ctx context.Context, durable func(error), plan func(*Catalog) (meta.Txn, error)) error {
	ctx, cancel := context.WithTimeout(ctx, editTime)
	defer cancel()
	if err := e.CatchUp(ctx); err != nil {
		return err
	}
	w := &editing{plan: plan, durable: durable}
	err := e.inTurn(ctx, w)
	if w.alone = errors.Is(err, errRetryAlone); w.alone {
		err = e.inTurn(ctx, w)
	}
	if refusal, is := errors.AsType[*protocol.Error](err); is && Unavailable(refusal) && w.deletes && e.Others != nil {
		refusal.Text = unavailableText + undecidedText + strings.TrimPrefix(refusal.Text, unavailableText) // in front: reply texts are cut short
	}
	return err
}

// editing is an edit in progress.
type editing struct {
	plan    func(*Catalog) (meta.Txn, error)
	durable func(error)
	alone   bool // its batch has failed
	deletes bool // a plan that deletes something may have reached the store
}

// inTurn takes Editor.turn and plans until a plan is committed: in a batch, or alone after all batches have ended.
func (e *Editor) inTurn(ctx context.Context, w *editing) error {
	select {
	case e.turn <- struct{}{}:
	case <-ctx.Done():
		return unavailable(ctx.Err())
	}
	leave := sync.OnceFunc(func() { <-e.turn })
	defer leave()
	for again := true; again; {
		e.batches.forgetEnded()
		c := e.Catalog()
		txn, err := w.plan(c)
		if err == nil {
			err = e.checkOldNodesCanRead(txn.Ops)
		}
		w.deletes = w.deletes || len(txn.Ops) > 0 && txn.Ops[0].Delete
		switch doubted := e.doubts.first(txn.Guards); {
		case err != nil:
			return err
		case len(txn.Ops) == 0 && doubted == nil && !e.batches.overlap(txn):
			leave()
			if err = e.spreadGuarded(ctx, txn.Guards); err == nil {
				e.commits.settled(w.durable)
				return nil
			}
		case len(txn.Ops) > 0 && !w.alone && e.batchable(c, txn):
			again, err = e.commitInBatch(batchMember{ctx, c, txn}, w.durable, leave)
		case len(e.batches) > 0:
			err = e.batches[len(e.batches)-1].await(ctx)
		case len(txn.Ops) == 0:
			err = e.verify(ctx, c, *doubted)
		default:
			again, err = e.commitAlone(ctx, c, txn, w.durable, leave)
		}
		if errors.Is(err, errRetryAlone) {
			return err
		} else if err != nil {
			return unavailable(err)
		}
	}
	return nil
}

// commitAlone commits a plan based on c outside any batch. again means that the caller must plan again. The turn is released before the
// wait for the other nodes.
func (e *Editor) commitAlone(ctx context.Context, c *Catalog, txn meta.Txn, durable func(error), leave func()) (again bool, err error) {
	ctx, cancel := withOpsTimeout(ctx, len(txn.Ops))
	defer cancel()
	ticket := e.commits.begin()
	done := func(err error) {
		if durable != nil {
			durable(err)
		}
		e.commits.end(ticket, err)
	}
	onDisk := done
	if e.Others != nil {
		onDisk = nil
		defer e.commits.end(ticket, nil) // however this ends: an open ticket would block every later change
	}
	revision, again, err := e.commit(ctx, c, txn, onDisk)
	if err != nil || again {
		e.commits.end(ticket, nil) // nothing was changed
		return again, err
	}
	e.report(ctx, c, txn.Ops)
	if e.Others == nil {
		return false, nil
	}
	revision = e.sweepAfterCommit(ctx, revision)
	leave()
	if err = e.Others.Spread(ctx, revision, needsCertainSpread(txn.Ops)); err != nil {
		return false, err // durable is not called
	}
	done(nil)
	return false, nil
}

// report calls Churned and Changed for a change that was planned on c and has just been committed.
func (e *Editor) report(ctx context.Context, c *Catalog, ops []meta.Op) {
	if e.Churned != nil {
		e.Churned(churn(c, ops))
	}
	if e.Changed != nil {
		e.Changed(by(ctx), func() []Event { return (&transition{c, e.Catalog(), e.DefaultQueueType}).events(ops) })
	}
}

// A change with more than manyOps ops gets a longer timeout, and its caller cannot cancel it halfway.
const (
	manyOps = 1000
	perOp   = time.Millisecond
)

// withOpsTimeout returns a context that allows enough time for a change with this many ops.
func withOpsTimeout(ctx context.Context, ops int) (context.Context, context.CancelFunc) {
	if ops <= manyOps {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(context.WithoutCancel(ctx), editTime+time.Duration(ops)*perOp)
}

// unavailable is the error sent to a client when the metadata store cannot accept a change. The condition is temporary and should close
// only the channel. Of the channel-level codes, this is the one that clients treat as retryable.
func unavailable(err error) error {
	return &protocol.Error{Code: protocol.CodeResourceLocked, Text: unavailableText + err.Error()}
}

const (
	unavailableText = "the metadata store cannot take changes: "
	undecidedText   = "the deletion may still take effect, repeat it until it succeeds: "
)

// Unavailable reports whether an error is due to an unavailable metadata store rather than to the request.
func Unavailable(refusal *protocol.Error) bool {
	return refusal.Code == protocol.CodeResourceLocked && strings.HasPrefix(refusal.Text, unavailableText)
}

// Undecided reports whether a refusal says that a deletion may still take effect.
func Undecided(refusal *protocol.Error) bool {
	return strings.HasPrefix(refusal.Text, unavailableText+undecidedText)
}

// Unanswered is the error for an existing queue whose group has no leader. As in RabbitMQ, it has the code of a missing queue.
func Unanswered(vhost, name string) *protocol.Error {
	return protocol.NotFound(unansweredText+"%s due to timeout", check.QueueName(vhost, name))
}

// ExchangeUnanswered is the error of a node that cannot know whether an exchange exists.
func ExchangeUnanswered(vhost, name string) *protocol.Error {
	return protocol.NotFound(unansweredText+"exchange '%s' in vhost '%s' due to timeout", name, vhost)
}

const unansweredText = "failed to perform operation on "

// IsTransient reports whether an error is due to an unavailable metadata store or a missing leader, so that the same request may succeed later.
func IsTransient(refusal *protocol.Error) bool {
	return Unavailable(refusal) || refusal.Code == protocol.CodeNotFound && strings.HasPrefix(refusal.Text, unansweredText)
}

// waitBeyond waits until the Catalog is newer than revision.
func (e *Editor) waitBeyond(ctx context.Context, revision int64) error {
	for {
		e.mu.Lock()
		arrived := e.arrived
		e.mu.Unlock()
		if e.Catalog().Revision > revision {
			return nil
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// put returns an op that writes a record.
func put(key string, record any, ephemeral bool) meta.Op {
	value, err := json.Marshal(record)
	if err != nil {
		bug("a record cannot be written: %v", err)
	}
	return meta.Op{Key: key, Value: value, Ephemeral: ephemeral}
}

func drop(key string) meta.Op { return meta.Op{Key: key, Delete: true} }

// putInVHost writes a record in an existing vhost. created is true if isThere did not find the object.
func (e *Editor) putInVHost(ctx context.Context, vhost, k string, record any, isThere func(*VHost) bool) (created bool, err error) {
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(vhost)
		if v == nil {
			return meta.Txn{}, ErrNoVHost
		}
		created = !isThere(v)
		return putIf(k, record, v.guard()), nil
	})
	return created, err
}

// putIf returns a transaction that writes a durable record if the guards hold.
func putIf(k string, record any, guards ...meta.Guard) meta.Txn {
	return meta.Txn{Guards: guards, Ops: []meta.Op{put(k, record, false)}}
}

// guard returns a guard that holds while the vhost is unchanged.
func (v *VHost) guard() meta.Guard {
	return meta.Guard{Key: key(sectionVHost, v.Name), Revision: v.Revision}
}

// deleteKey removes a key if isThere finds its object. existed reports whether it did.
func (e *Editor) deleteKey(ctx context.Context, k string, isThere func(*Catalog) bool) (existed bool, err error) {
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		txn := meta.Txn{Ops: []meta.Op{drop(k)}}
		if existed = isThere(c); existed {
			return txn, nil
		} else if needsCertainSpread(txn.Ops) { // it may have been removed a moment ago
			return absentEverywherePlan(c, k), nil
		}
		return absentPlan(k), nil
	})
	return existed, err
}

func bug(format string, values ...any) { panic("topology: " + fmt.Sprintf(format, values...)) }

// Settled waits until all changes made so far are crash-safe.
func (e *Editor) Settled(ctx context.Context) error {
	done := make(chan error, 1)
	e.commits.settled(func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
