// Package selector decides whether a JMS message selector holds for the headers of a message.
//
// It never sees SQL. RabbitMQ's JMS client parses that, and sends the tree as an Erlang term: "size > 2" arrives as
// {'>',{'ident',<<"size">>},2}.
//
//  1. Compile parses the term, and turns each node into a function of the headers.
//  2. Selector.Selects calls the one at the root. Conditions are true, false or unknown, as in SQL; only true selects.
package selector

import (
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/protocol"
)

// Selector is a compiled expression. It is safe for concurrent use.
type Selector func(headers protocol.RawTable) value

// sizeMax is the length of the longest selector, in bytes. Every publisher of the exchange pays for it.
const sizeMax = 128 << 10

// depthMax is how deep a selector may be nested. Each OR adds a level.
const depthMax = 10_000

// Compile returns the selector that a term describes.
func Compile(text string) (Selector, error) {
	if len(text) > sizeMax {
		return nil, fmt.Errorf("it has %d bytes, and may have %d", len(text), sizeMax)
	}
	term, err := erlang.Parse(text, depthMax)
	if err != nil {
		return nil, err
	}
	return compile(term)
}

// Selects reports whether the selector is true for these headers.
func (s Selector) Selects(headers protocol.RawTable) bool { return s(headers).is(true) }

func compile(term any) (Selector, error) {
	if v, isLiteral := literal(term); isLiteral {
		return func(protocol.RawTable) value { return v }, nil
	}
	node, _ := term.(erlang.Tuple)
	if len(node) < 2 {
		return nil, errors.New("an operand is no string, number, truth value or {OPERATOR, OPERAND...}")
	}
	operator, _ := node[0].(erlang.Symbol)
	if positive, negated := negations[operator]; negated {
		return compile(erlang.Tuple{erlang.Symbol("not"), slices.Concat(erlang.Tuple{positive}, node[1:])})
	}
	switch operands := node[1:]; {
	case operator == "ident" && len(operands) == 1:
		return compileHeader(operands[0])
	case operator == "in" && len(operands) == 2:
		return compileIn(operands[0], operands[1])
	case operator == "like" && len(operands) == 3:
		return compileLike(operands[0], operands[1], operands[2])
	case operator == "between" && len(operands) == 3:
		return compileBetween(operands)
	case len(operands) == 1 && unary[operator] != nil:
		return compileUnary(unary[operator], operands[0])
	case len(operands) == 2 && binary[operator] != nil:
		return compileBinary(binary[operator], operands[0], operands[1])
	}
	return nil, fmt.Errorf("there is no operator %q with %d operands", operator, len(node)-1)
}

func compileHeader(term any) (Selector, error) {
	name, isText := term.(string)
	if !isText {
		return nil, errors.New("the name after ident is no string")
	}
	return func(headers protocol.RawTable) value { return header(headers, name) }, nil
}

func compileUnary(apply func(value) value, term any) (Selector, error) {
	operand, err := compile(term)
	if err != nil {
		return nil, err
	}
	return func(headers protocol.RawTable) value { return apply(operand(headers)) }, nil
}

func compileBinary(apply func(a, b value) value, leftTerm, rightTerm any) (Selector, error) {
	left, err := compile(leftTerm)
	if err != nil {
		return nil, err
	}
	right, err := compile(rightTerm)
	if err != nil {
		return nil, err
	}
	return func(headers protocol.RawTable) value { return apply(left(headers), right(headers)) }, nil
}

// compileBetween compiles a test of the first operand against the bounds that follow. It is unknown if any of them is, as in RabbitMQ.
func compileBetween(terms []any) (Selector, error) {
	var operands [3]Selector
	for i, term := range terms {
		var err error
		if operands[i], err = compile(term); err != nil {
			return nil, err
		}
	}
	return func(headers protocol.RawTable) value {
		tested := operands[0](headers)
		toLow, knownLow := compare(tested, operands[1](headers))
		toHigh, knownHigh := compare(tested, operands[2](headers))
		return truthIf(knownLow && knownHigh, toLow >= 0 && toHigh <= 0)
	}, nil
}

func compileIn(term, listTerm any) (Selector, error) {
	list, isList := listTerm.([]any)
	members := make(map[string]bool, len(list))
	for _, item := range list {
		member, isText := item.(string)
		members[member], isList = true, isList && isText
	}
	if !isList {
		return nil, errors.New("in needs a list of strings")
	}
	return compileUnary(func(v value) value { return truthIf(v.kind != null, v.kind == text && members[string(v.text)]) }, term)
}
