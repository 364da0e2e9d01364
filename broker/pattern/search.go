package pattern

import (
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// stepsMax is the step limit for one name. It matters for back references and unusually long patterns: others need a few steps per character.
const stepsMax = 500_000

// searchesMax is how deeply routines may be nested at run time through calls.
const searchesMax = 1000

// search is the state of matching one name.
type search struct {
	*program
	name   string
	steps  int // remaining
	depth  int
	caller *thread // the call in which the current routine was started

	// Set by verbs: the attempt at this position is abandoned, or has matched; the next attempt starts no earlier than next.
	pruned, accepted bool
	next             int
}

// thread is a position in the program and one in the name. The other fields are used only if the program refers to groups.
type thread struct {
	pc, at int
	held   *savedPosition
	rounds *savedPosition // start positions of the current iterations of enclosing loops
	caller *thread        // the thread that continues after the call
	below  int            // number of older threads on the backtracking stack
	verb   bool           // a marker for the verb at pc, not a runnable thread
}

// savedPosition is where a group begins or ends, linked to the earlier ones.
type savedPosition struct {
	edge, at int
	before   *savedPosition
}

// anywhere is the end position for a search that may end at any position.
const anywhere = -1

// find tries a match at every start position of the name.
func (p *program) find(name string) (found, decided bool) {
	s := &search{program: p, name: name, steps: stepsMax}
	seen := s.marks(p.whole)
	for at := 0; s.steps > 0; {
		if _, ok := s.run(p.whole, thread{at: at}, anywhere, seen); ok {
			return true, true
		}
		if at == len(name) || s.next > len(name) {
			break
		}
		_, size := utf8.DecodeRuneInString(name[at:])
		at, s.pruned = max(at+size, s.next), false
	}
	return false, s.steps > 0
}

// marks returns a bit set for all states of a routine. A failed state is never retried, which bounds the time.
func (s *search) marks(r routine) []uint64 {
	if s.refers {
		return nil
	}
	words := (r.size*(len(s.name)+1) + 63) / 64
	s.steps -= words / 64
	return make([]uint64, words)
}

// run runs a routine from a thread's position, preferred alternatives first, and returns the thread that reaches its end.
func (s *search) run(r routine, from thread, to int, seen []uint64) (end thread, ok bool) {
	from.pc = r.start
	threads := []thread{from}
	for len(threads) > 0 && !s.pruned {
		t := threads[len(threads)-1]
		threads = threads[:len(threads)-1]
		if t.verb {
			threads = s.backtrackOverVerb(t, threads)
			continue
		}
		for t.pc != nowhere && !mark(seen, (t.pc-r.first)*(len(s.name)+1)+t.at) {
			if s.steps--; s.steps <= 0 {
				return t, false
			}
			i := &s.code[t.pc]
			if i.op == opEnd && (to == anywhere || t.at == to) {
				return t, true
			}
			if i.op == opSplit {
				t.pc = i.other
				threads = append(threads, t)
			}
			if i.op >= opThen {
				passed := t
				passed.verb = true
				threads = append(threads, passed)
			}
			if t.pc, t.below = i.next, len(threads); !s.step(&t, i) {
				t.pc = i.other
			}
			if s.accepted {
				return t, true
			}
		}
	}
	return from, false
}

// mark sets a bit and reports whether it was already set.
func mark(seen []uint64, bit int) (was bool) {
	if seen != nil {
		was = seen[bit/64]&(1<<(bit%64)) != 0
		seen[bit/64] |= 1 << (bit % 64)
	}
	return was
}

// step executes an instruction for a thread and reports whether it succeeded.
func (s *search) step(t *thread, i *instruction) bool {
	switch {
	case i.op == opAtom:
		return s.matchAtom(t, i.atom)
	case i.op == opAhead, i.op == opBehind, i.op == opAtomic:
		return s.searchRoutine(t, i)
	case !s.refers:
		return true
	}
	switch i.op {
	case opSave:
		t.held = &savedPosition{i.edge, t.at, t.held}
	case opBack:
		return s.stepBack(t, i.edge)
	case opReference:
		return s.matchReference(t, i)
	case opIfHeld:
		_, held := s.capturedBy(t, i.edge)
		return held
	case opIfCalled:
		return t.caller != nil
	case opCall:
		caller := *t
		t.pc, t.caller = s.called[i.edge], &caller
	case opBranch:
		t.held = &savedPosition{i.edge, t.below, t.held}
	case opReturn, opAccept:
		if s.accepted = t.caller == s.caller; s.accepted {
			break
		}
		at := t.at
		*t = *t.caller
		t.at = at
	case opEnter:
		t.rounds = &savedPosition{at: t.at, before: t.rounds}
	case opLeave:
		began := t.rounds.at
		t.rounds = t.rounds.before
		return t.at > began
	}
	return true
}

// matchAtom advances a thread over a character or an anchor, if it matches.
func (s *search) matchAtom(t *thread, atom *syntax.Inst) bool {
	before, after, size := rune(-1), rune(-1), 0
	if t.at < len(s.name) {
		after, size = utf8.DecodeRuneInString(s.name[t.at:])
	}
	if atom.Op != syntax.InstEmptyWidth {
		t.at += size
		return size > 0 && atom.MatchRune(after)
	}
	if t.at > 0 {
		before, _ = utf8.DecodeLastRuneInString(s.name[:t.at])
	}
	return atom.MatchEmptyWidth(before, after)
}

// searchRoutine runs the routine of an instruction. The thread keeps the captures made in it.
func (s *search) searchRoutine(t *thread, i *instruction) bool {
	if s.depth++; s.depth > searchesMax {
		s.steps = 0
	}
	from, to, seen := *t, anywhere, s.marks(i.within)
	if i.op == opBehind {
		to = t.at
	}
	next, caller := s.next, s.caller
	s.caller = t.caller
	end, found := s.run(i.within, from, to, seen)
	for ; !found && i.op == opBehind && from.at > 0 && s.steps > 0; s.steps-- {
		_, size := utf8.DecodeLastRuneInString(s.name[:from.at])
		from.at, s.pruned, s.next = from.at-size, false, next
		end, found = s.run(i.within, from, to, seen)
	}
	s.depth--
	s.caller = caller
	s.accepted = s.accepted && i.op == opAtomic
	if i.confines || i.op == opBehind {
		s.pruned, s.next = false, next
	}
	if found {
		t.held = end.held
	}
	if found && i.op == opAtomic {
		t.at = end.at
	}
	return found
}

// capturedBy returns the last capture of a group.
func (s *search) capturedBy(t *thread, opens int) (text string, held bool) {
	end := -1
	for h := t.held; h != nil; h = h.before {
		s.steps--
		switch {
		case h.edge == opens+1 && end < 0:
			end = h.at
		case h.edge == opens && end >= h.at:
			return s.name[h.at:end], true
		}
	}
	return "", false
}

// matchReference advances the thread over a repeat of a group's capture, if one follows.
func (s *search) matchReference(t *thread, i *instruction) bool {
	text, held := s.capturedBy(t, i.edge)
	here := s.name[t.at:min(t.at+len(text), len(s.name))]
	t.at += len(here)
	return held && (here == text || i.folding && strings.EqualFold(here, text))
}
