package pattern

import (
	"regexp/syntax"
	"slices"
)

// program is a pattern compiled to instructions. It is immutable.
type program struct {
	code   []instruction
	whole  routine
	called map[int]int // entry points of called groups, by their opening edge
	refers bool        // refers to groups, so captures matter and not only the position
}

// programMax is the most instructions a pattern may have: the memory of a search grows with them.
const programMax = 50_000

// routine is a range of instructions that is searched on its own: size instructions from first, entered at start.
type routine struct{ start, first, size int }

type op uint8

// An instruction continues at next if it succeeds, otherwise at other.
const (
	opAtom      op = iota // a character or an anchor
	opSplit               // try next, then other if that fails
	opEnd                 // of a routine
	opAhead               // within matches starting here
	opBehind              // within matches ending here
	opBack                // step back edge characters
	opAtomic              // the first match of within, without backtracking into it
	opSave                // a group begins or ends here
	opReference           // back reference to a group
	opIfHeld              // condition: a group has captured something
	opIfCalled            // condition: inside a call
	opCall                // of a group
	opReturn              // from it
	opEnter               // an iteration of a loop begins
	opLeave               // succeeds if the iteration consumed a character
	opBranch              // an alternative begins
	opAccept              // the call, or else the routine, has matched
	opThen                // on backtracking: continue with the next alternative
	opPrune               // ... with the next start position
	opSkip                // ... at this position, or that of a mark
	opCommit              // ... not at all
)

type instruction struct {
	op          op
	folding     bool // case-insensitive
	confines    bool // verbs in within affect only within
	next, other int
	edge        int // twice the group's number, plus one for its end
	atom        *syntax.Inst
	within      routine
}

// nowhere is the address at which a thread fails. It holds no instruction.
const nowhere = 0

// A program is emitted back to front. A part emits its instructions so that they continue at next, and returns their entry point; a test
// does the same with two continuations.
type (
	part func(next int) int
	test func(yes, no int) int
)

func nothing(next int) int { return next }
func never(int) int        { return nowhere }

// link emits the whole pattern, and another copy of each called group.
func (r *reader) link() {
	r.code, r.called, r.items = make([]instruction, 1), map[int]int{}, 0
	r.whole = r.writeRoutine(r.groups[0])
	for at := 0; at < len(r.code) && r.wrong == nil; at++ {
		i := r.code[at]
		if _, there := r.called[i.edge]; i.op == opCall && !there {
			r.called[i.edge] = r.groups[i.edge/2](r.add(instruction{op: opReturn}))
		}
	}
}

func (r *reader) add(i instruction) int {
	if len(r.code) > programMax {
		r.fail(errLarge)
		return nowhere
	}
	r.code = append(r.code, i)
	return len(r.code) - 1
}

// write emits a part and counts it: nested repetitions take time even if they emit nothing.
func (r *reader) write(p part, next int) int {
	if r.items++; r.items > 4*programMax || r.wrong != nil {
		return r.fail(errLarge)(next)
	}
	return p(next)
}

func (r *reader) writeRoutine(p part) routine {
	if r.depth++; r.depth > routinesMax {
		r.fail(errLarge)
	}
	first, branch := len(r.code), r.branch
	r.branch = 0
	start := r.write(p, r.add(instruction{op: opEnd}))
	r.branch = branch
	r.depth--
	return routine{start, first, len(r.code) - first}
}

func (r *reader) single(i instruction) part {
	return func(next int) int {
		i.next = next
		return r.add(i)
	}
}

func (r *reader) sequence(list []part) part {
	return func(next int) int {
		for _, p := range slices.Backward(list) {
			next = r.write(p, next)
		}
		return next
	}
}

func (r *reader) either(list []part) part {
	if len(list) == 1 {
		return r.sequence(list)
	}
	return func(next int) int {
		start := r.writeBranch(list[len(list)-1], next)
		for _, p := range slices.Backward(list[:len(list)-1]) {
			start = r.add(split(r.writeBranch(p, next), start, false))
		}
		return start
	}
}

func (r *reader) choose(holds test, yes, no part) part {
	return func(next int) int { return holds(yes(next), no(next)) }
}

func (r *reader) atomic(p part) part {
	return func(next int) int { return r.add(instruction{op: opAtomic, within: r.writeRoutine(p), next: next}) }
}

// unbounded is the maximum of a repetition without an upper bound.
const unbounded = -1

func (r *reader) repeat(p part, least, most int, lazy bool) part {
	return func(next int) int {
		start, copies := next, least
		if most == unbounded {
			start, copies = r.loop(p, next, least > 0, lazy), least-1
		}
		for n := least; n < most && r.wrong == nil; n++ {
			start = r.add(split(r.write(p, start), next, lazy))
		}
		for ; copies > 0 && r.wrong == nil; copies-- {
			start = r.write(p, start)
		}
		return start
	}
}

// loop repeats a part zero or more times, or one or more if once is set. An iteration that consumes nothing is the last.
func (r *reader) loop(p part, next int, once, lazy bool) int {
	again := r.add(instruction{})
	round := r.write(p, r.add(instruction{op: opLeave, next: again, other: next}))
	round = r.add(instruction{op: opEnter, next: round})
	r.code[again] = split(round, next, lazy)
	if once {
		return round
	}
	return again
}

func split(more, less int, lazy bool) instruction {
	if lazy {
		more, less = less, more
	}
	return instruction{op: opSplit, next: more, other: less}
}
