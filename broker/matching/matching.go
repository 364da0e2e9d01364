// Package matching determines which bindings of one exchange a message selects.
//
// An Index holds the bindings of one exchange in the form its type needs: a map for direct, a trie for topic, a list for fanout and
// headers, a ring for the hashing types. It is immutable: With and Without return a new Index that shares the unchanged parts, so readers
// never wait for a change and adding the hundred-thousandth binding costs no more than the tenth.
//
//  1. Kind.New validates an exchange's arguments and returns the empty index.
//  2. With and Without add and remove bindings.
//  3. Match visits the targets of the bindings that a message selects.
package matching

import (
	"slices"
	"strings"

	"github.com/benbjohnson/immutable"

	"github.com/warrenmq/warren/broker/selector"
	"github.com/warrenmq/warren/protocol"
)

// Target is the destination of a binding. Bindings with the same destination have equal Targets, as a rule the same one.
type Target struct {
	Name     string
	Exchange bool   // an exchange, else a queue
	Queue    uint64 // id of the queue's machine
	Group    uint64 // the group that holds it
	Local    bool   // a queue on this node
}

// compare orders targets by name, a queue before the exchange of its name.
func (t *Target) compare(with *Target) int {
	switch {
	case t.Name != with.Name || t.Exchange == with.Exchange:
		return strings.Compare(t.Name, with.Name)
	case t.Exchange:
		return 1
	}
	return -1
}

// Binding is one binding of an exchange. Its fields are set once.
type Binding struct {
	Key       string
	Arguments protocol.RawTable
	Target    *Target
	Rank      int64 // position among the bindings of a Ranked Kind: later ones are higher
	headers   *headerMatch
	selector  selector.Selector
	weight    int
}

// Message is the part of a message that bindings match against. All fields are borrowed.
type Message struct {
	Key        string
	Headers    protocol.RawTable
	Properties protocol.Properties
	Seed       uint64 // random exchanges make the same choice for the same seed; 0: none
	Undecided  bool   // random exchanges select all that they could: the choice is made later, possibly on another node
}

// Index is the bindings of one exchange.
type Index interface {
	With(b *Binding) Index
	Without(b *Binding) Index
	// Match visits the selected targets, possibly more than once.
	Match(m *Message, visit func(*Target))
	// ByKey reports whether the result depends only on the routing key and is deterministic, so that it may be cached.
	ByKey() bool
}

// PicksOne reports whether an index selects one target for a message, however many routing keys that has.
func PicksOne(x Index) bool {
	switch x.(type) {
	case *consistentHash, *modulusHash, *random:
		return true
	}
	return false
}

// Kind is an exchange type.
type Kind struct {
	Name        string
	Description string
	Memory      Memory
	Ranked      bool // routing depends on the order in which the bindings were created
	Helper      bool // only other brokers declare it
	Recent      bool // the first release does not know it
	make        func(arguments protocol.RawTable) (Index, *protocol.Error)
	bind        func(b *Binding) *protocol.Error
}

// kinds are the exchange types, ordered by name.
var kinds = []Kind{
	{Name: "direct", Description: "AMQP direct exchange, as per the AMQP specification", make: plain(Index(&direct{immutable.NewMap[string, list](nil)}))},
	{Name: "fanout", Description: "AMQP fanout exchange, as per the AMQP specification", make: plain(Index(&fanout{}))},
	{Name: "headers", Description: "AMQP headers exchange, as per the AMQP specification", make: plain(newHeaders()), bind: bindHeaders},
	{Name: "topic", Description: "AMQP topic exchange, as per the AMQP specification", make: plain(Index(&topic{})), bind: bindTopic},
	{Name: "x-consistent-hash", Description: "Consistent Hashing Exchange", Ranked: true, make: newConsistentHash, bind: bindWeight},
	{Name: "x-delayed-message", Description: "Delayed Message Exchange.", Memory: Delays},
	{Name: "x-federation-upstream", Description: "Federation upstream helper exchange", Helper: true, Recent: true, make: newFederated},
	{Name: "x-jms-topic", Description: "JMS selector exchange", Recent: true, make: plain(Index(&selecting{})), bind: bindSelector},
	{Name: "x-local-random", Description: "Picks one random local binding (queue) to route via (to).", make: plain(Index(&random{local: true})), bind: bindLocal},
	{Name: "x-message-deduplication", Description: "Message Deduplication Exchange.", Memory: Deduplicates, make: newDeduplicating},
	{Name: "x-modulus-hash", Description: "Modulus Hashing Exchange", make: plain(Index(newModulus(list{})))},
	{Name: "x-random", Description: "Randomly picks a binding (queue) to route via (to).", make: plain(Index(&random{}))},
	{Name: "x-recent-history", Description: "Recent History Exchange.", Memory: Remembers, make: newHistory},
}

func plain(empty Index) func(protocol.RawTable) (Index, *protocol.Error) {
	return func(protocol.RawTable) (Index, *protocol.Error) { return empty, nil }
}

// Lookup finds an exchange type.
func Lookup(name string) (Kind, bool) {
	i := slices.IndexFunc(kinds, func(k Kind) bool { return k.Name == name })
	if i < 0 {
		return Kind{}, false
	}
	return kinds[i], true
}

// Kinds returns the exchange types that users choose from, ordered by name.
func Kinds() []Kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return k.Helper })
}

// New returns the empty index of an exchange with these arguments, or an error if they are invalid.
func (k Kind) New(arguments protocol.RawTable) (Index, *protocol.Error) {
	if k.Memory != Delays {
		return k.make(arguments)
	}
	routing, refusal := inner(arguments)
	if refusal != nil {
		return nil, refusal
	}
	return routing.New(arguments)
}

// Prepare validates a binding's key and arguments and precomputes what Match needs.
func (k Kind) Prepare(b *Binding) *protocol.Error {
	if k.bind == nil {
		return nil
	}
	return k.bind(b)
}
