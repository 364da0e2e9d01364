package selector

import (
	"math"

	"github.com/warrenmq/warren/broker/erlang"
)

// negations are the operators that stand for NOT and another operator.
var negations = map[erlang.Symbol]erlang.Symbol{"not_null": "is_null", "not_in": "in", "not_like": "like", "not_between": "between"}

var unary = map[erlang.Symbol]func(value) value{
	"not":     func(v value) value { return truthIf(v.kind == boolean, v.is(false)) },
	"is_null": func(v value) value { return truth(v.kind == null) },
	"+":       func(v value) value { return add(integerOf(0), v) },
	"-":       func(v value) value { return subtract(integerOf(0), v) },
}

var binary = map[erlang.Symbol]func(a, b value) value{
	"and": func(a, b value) value { return connect(a, b, false) },
	"or":  func(a, b value) value { return connect(a, b, true) },
	"=":   comparison(func(order int) bool { return order == 0 }),
	"<>":  comparison(func(order int) bool { return order != 0 }),
	"<":   comparison(func(order int) bool { return order < 0 }),
	"<=":  comparison(func(order int) bool { return order <= 0 }),
	">":   comparison(func(order int) bool { return order > 0 }),
	">=":  comparison(func(order int) bool { return order >= 0 }),
	"+":   add,
	"-":   subtract,
	"*":   func(a, b value) value { return calculated(a, b, a.float*b.float, a.integer*b.integer) },
	"/":   divide,
}

// connect computes AND, which one false operand decides, or OR, which one true operand decides.
func connect(a, b value, deciding bool) value {
	if a.is(deciding) || b.is(deciding) {
		return truth(deciding)
	}
	return truthIf(a.kind == boolean && b.kind == boolean, !deciding)
}

func comparison(holds func(order int) bool) func(a, b value) value {
	return func(a, b value) value {
		order, known := compare(a, b)
		return truthIf(known, holds(order))
	}
}

func add(a, b value) value { return calculated(a, b, a.float+b.float, a.integer+b.integer) }

func subtract(a, b value) value { return calculated(a, b, a.float-b.float, a.integer-b.integer) }

// divide keeps the fraction, also of integers, as RabbitMQ does.
func divide(a, b value) value {
	a.whole = false
	return calculated(a, b, a.float/b.float, 0)
}

// calculated chooses between the results of an operation on floats and on integers. The latter counts if it has not overflowed,
// which would take it 2^64 or more away from the former.
func calculated(a, b value, float float64, integer int64) value {
	switch {
	case a.kind != number || b.kind != number:
		return value{}
	case a.whole && b.whole && math.Abs(float-float64(integer)) < 1<<63:
		return integerOf(integer)
	}
	return floatOf(float)
}
