package pattern

import (
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// Verbs, such as (*PRUNE), control backtracking. A thread passes over them; when the search backtracks to one, it abandons other threads
// too. As with back references, the path by which a thread reached its position then matters.

var (
	verbForm = tokenRegexp(`\*(ACCEPT|COMMIT|FAIL|F|MARK|PRUNE|SKIP|THEN)(?::([^)]*))?\)|\*:([^)]+)\)`)
	// settingForm matches the leading options that tune PCRE or request what is the default here.
	settingForm = tokenRegexp(`(?:\(\*(?:UTF8?|LF|BSR_UNICODE|NO_(?:AUTO_POSSESS|DOTSTAR_ANCHOR|JIT|START_OPT)|LIMIT_[A-Z]+=\d+)\))+`)
)

// verb returns the part for a verb matched by verbForm.
func (r *reader) verb(name, label string) part {
	if strings.HasPrefix(name, "F") {
		return never
	}
	r.refers = true
	switch name {
	case "ACCEPT":
		return r.single(instruction{op: opAccept})
	case "COMMIT":
		return r.single(instruction{op: opCommit})
	case "PRUNE":
		return r.single(instruction{op: opPrune})
	case "SKIP":
		return r.single(instruction{op: opSkip, edge: r.label(label)})
	case "THEN":
		r.marksBranches = true
		return func(next int) int { return r.add(instruction{op: opThen, edge: r.branch, next: next}) }
	}
	return r.single(instruction{op: opSave, edge: r.label(label)})
}

// label returns the edge under which a thread saves the position of a (*MARK) or the start of a branch. Labels are negative, below the
// edges of groups; 0 is none.
func (r *reader) label(name string) int {
	if _, known := r.labels[name]; !known && name != "" {
		r.labels[name] = r.newLabel()
	}
	return r.labels[name]
}

func (r *reader) newLabel() int {
	r.lastLabel--
	return r.lastLabel
}

// writeBranch writes one of several alternatives, so that a (*THEN) in it finds the next.
func (r *reader) writeBranch(p part, next int) int {
	if !r.marksBranches {
		return r.write(p, next)
	}
	outer, own := r.branch, r.newLabel()
	r.branch = own
	start := r.write(p, next)
	r.branch = outer
	return r.add(instruction{op: opBranch, edge: own, next: start})
}

// backwards emits a look-behind as PCRE runs it: each branch starts as far back as it is long, so that verbs are passed at the same
// positions as in PCRE. It reports whether every branch has a fixed length.
func (r *reader) backwards(branches []part) (within routine, fixed bool) {
	fixed = true
	list := make([]part, len(branches))
	for n, branch := range branches {
		list[n] = func(next int) int {
			start := branch(next)
			length, known := r.length(start, next)
			fixed = fixed && known
			return r.add(instruction{op: opBack, edge: length, next: start})
		}
	}
	within = r.writeRoutine(r.either(list))
	return within, fixed
}

// length counts the characters between two instructions, if there is only one path.
func (r *reader) length(from, to int) (characters int, known bool) {
	for ; from != to; from = max(r.code[from].next, r.code[from].other) { // one of them is nowhere
		switch i := &r.code[from]; {
		case from == nowhere, i.op == opSplit, i.op == opAtomic, i.op == opReference, i.op == opCall, i.op == opAccept, i.other != nowhere && i.next != nowhere:
			return 0, false
		case i.op == opAtom && i.atom.Op != syntax.InstEmptyWidth:
			characters++
		}
	}
	return characters, true
}

// stepBack moves a thread back by a number of characters, if there are that many.
func (s *search) stepBack(t *thread, characters int) bool {
	for ; characters > 0 && t.at > 0; characters-- {
		_, size := utf8.DecodeLastRuneInString(s.name[:t.at])
		t.at -= size
	}
	return characters == 0
}

// backtrackOverVerb applies a verb when the search backtracks over it, and returns the remaining threads.
func (s *search) backtrackOverVerb(t thread, threads []thread) []thread {
	i := &s.code[t.pc]
	at, held := s.placeOf(t.held, i.edge)
	switch {
	case i.op == opThen && held:
		return threads[:min(at, len(threads))]
	case i.op == opSkip && i.edge != 0 && !held:
		return threads
	case t.caller != s.caller: // only the call fails
		return threads[:min(t.caller.below, len(threads))]
	case i.op == opCommit:
		s.next = len(s.name) + 1
	case i.op == opSkip && held:
		s.next = at
	case i.op == opSkip:
		s.next = t.at
	}
	s.pruned = i.op != opThen
	return nil
}

// placeOf returns the position saved under a label.
func (s *search) placeOf(h *savedPosition, label int) (at int, held bool) {
	for ; h != nil && label != 0; h = h.before {
		if s.steps--; h.edge == label {
			return h.at, true
		}
	}
	return 0, false
}
