package pattern

import (
	"regexp/syntax"
	"slices"
)

// program is a pattern as instructions. It is made once and then only read.
type program struct {
	code   []instruction
	whole  routine
	called map[int]int // where the groups begin that are called, by their first edges
	refers bool        // to groups: what they hold matters, and not only where the search is
}

// programMax is how many instructions a pattern may have: what a search remembers grows with them.
const programMax = 50_000

// routine is instructions that are searched by themselves: size of them from first on.
type routine struct{ start, first, size int }

type op uint8

// An instruction goes on at next if it holds, and else at other.
const (
	opAtom      op = iota // a character or an anchor
	opSplit               // next first, and other if that leads nowhere
	opEnd                 // of a routine
	opAhead               // within follows here
	opBehind              // within ends here
	opBack                // edge characters back
	opAtomic              // the first way in which within matches, and no other
	opSave                // a group begins or ends here
	opReference           // what a group holds stands here again
	opIfHeld              // a group holds something
	opIfCalled            // this is within a call
	opCall                // of a group
	opReturn              // from it
	opEnter               // a round of a loop
	opLeave               // the round has taken a character
	opBranch              // an alternative begins
	opAccept              // the call, or else the routine, has matched
	opThen                // the search comes back here: on with the next alternative
	opPrune               // ... with the next place in the name
	opSkip                // ... with this place, or that of a mark
	opCommit              // ... with nothing
)

type instruction struct {
	op          op
	folding     bool // upper and lower case are the same
	confines    bool // verbs in within hold there alone
	next, other int
	edge        int // twice the number of a group, and one more for its end
	atom        *syntax.Inst
	within      routine
}

// nowhere is where a thread ends. No instruction is there.
const nowhere = 0

// A program is written from its end. A part adds its instructions in front of next, and gives where they begin; a test does so with two ways on.
type (
	part func(next int) int
	test func(yes, no int) int
)

func nothing(next int) int { return next }
func never(int) int        { return nowhere }

// link writes the whole pattern, and once more each group that is called.
func (r *reader) link() {
	r.code, r.called, r.items = make([]instruction, 1), map[int]int{}, 0
	r.whole = r.apart(r.groups[0])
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

// write counts a part as it is written: repetitions of repetitions take time even if they add nothing.
func (r *reader) write(p part, next int) int {
	if r.items++; r.items > 4*programMax || r.wrong != nil {
		return r.fail(errLarge)(next)
	}
	return p(next)
}

func (r *reader) apart(p part) routine {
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
	return func(next int) int { return r.add(instruction{op: opAtomic, within: r.apart(p), next: next}) }
}

// unbounded is the most of a repetition that has none.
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

// loop repeats a part any number of times, or at least once. A round that takes no character is the last.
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
