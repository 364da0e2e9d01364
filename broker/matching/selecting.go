package matching

import (
	"github.com/warrenmq/warren/broker/selector"
	"github.com/warrenmq/warren/protocol"
)

// argSelector is the argument in which RabbitMQ's JMS client gives a binding its selector.
const argSelector = "rjms_erlang_selector"

// selecting selects the bindings whose JMS selector holds for a message's headers. Keys do not matter.
type selecting struct{ all list }

func bindSelector(b *Binding) *protocol.Error {
	value, _ := b.Arguments.Lookup(argSelector)
	text, isText := value.Bytes()
	if !isText {
		return protocol.PreconditionFailed("a binding of an x-jms-topic exchange needs a selector: a string in the argument '%s'", argSelector)
	}
	var err error
	if b.selector, err = selector.Compile(string(text)); err != nil {
		return protocol.PreconditionFailed("cannot parse the selector in the argument '%s': %v", argSelector, err)
	}
	return nil
}

func (x *selecting) With(b *Binding) Index    { return &selecting{x.all.with(b)} }
func (x *selecting) Without(b *Binding) Index { return &selecting{x.all.without(b)} }
func (x *selecting) ByKey() bool              { return false }

func (x *selecting) Match(m *Message, visit func(*Target)) {
	for _, chunk := range x.all.chunks {
		for _, b := range chunk {
			if b.selector.Selects(m.Headers) {
				visit(b.Target)
			}
		}
	}
}
