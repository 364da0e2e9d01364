package pattern

import (
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// Verbs, such as (*PRUNE), control backtracking. A thread passes them; when the search comes back to one, it gives up other threads too.
// With them it matters how a thread came to its place, as with references to groups.

var (
	verbForm = form(`\*(ACCEPT|COMMIT|FAIL|F|MARK|PRUNE|SKIP|THEN)(?::([^)]*))?\)|\*:([^)]+)\)`)
	// settingForm is what may stand first in a pattern to tune PCRE, or to ask for what holds here anyway.
	settingForm = form(`(?:\(\*(?:UTF8?|LF|BSR_UNICODE|NO_(?:AUTO_POSSESS|DOTSTAR_ANCHOR|JIT|START_OPT)|LIMIT_[A-Z]+=\d+)\))+`)
)

// verb makes what verbForm has read.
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

// label returns the edge under which a thread holds the place of a (*MARK), or where a branch began. These are below those of groups; 0 is none.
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

// backwards writes a look-behind as PCRE searches it: each branch from as far back as it is long, so that verbs are passed where they are there.
// It tells whether all branches have one length each.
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
	within = r.apart(r.either(list))
	return within, fixed
}

// length counts the characters between two instructions, if only one way leads there.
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

// stepBack takes a thread back over characters, if there are as many.
func (s *search) stepBack(t *thread, characters int) bool {
	for ; characters > 0 && t.at > 0; characters-- {
		_, size := utf8.DecodeLastRuneInString(s.name[:t.at])
		t.at -= size
	}
	return characters == 0
}

// backOver takes the search back over the verb that a thread has passed, and gives the threads that are left.
func (s *search) backOver(t thread, threads []thread) []thread {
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

// placeOf returns what is held under a label.
func (s *search) placeOf(h *hold, label int) (at int, held bool) {
	for ; h != nil && label != 0; h = h.before {
		if s.steps--; h.edge == label {
			return h.at, true
		}
	}
	return 0, false
}
