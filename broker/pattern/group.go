package pattern

import (
	"regexp/syntax"
	"strconv"
	"strings"
)

// Tokens that may follow an opening parenthesis, and the ways to refer to a group.
var (
	lookForm      = tokenRegexp(`\?(<?)([=!])|\*([np]l[ab]|(?:positive|negative)_look(?:ahead|behind)):`)
	namedForm     = tokenRegexp(`\?P?<(\w+)>|\?'(\w+)'`)
	flagsForm     = tokenRegexp(`\?(\^?)([imnsxJU]*)(?:-([imnsxJU]*))?([:)])`)
	conditionForm = tokenRegexp(`([+-]?\w+)\)|<(\w+)>\)|'(\w+)'\)`)
	referenceForm = tokenRegexp(`\\([1-9]\d*)|\\g([+-]?\d+)|\\[gk]\{(-?\w+)\}|\\k<(\w+)>|\\k'(\w+)'|\(\?P=(\w+)\)`)
	callForm      = tokenRegexp(`\(\?R\)|\(\?([+-]?\d+)\)|\(\?(?:&|P>)(\w+)\)|\\g<([+-]?\w+)>|\\g'([+-]?\w+)'`)
)

// group reads what follows an opening parenthesis.
func (r *reader) group() part {
	if look := r.token(lookForm); look != nil {
		return r.choose(r.lookAround(look, false), nothing, never)
	}
	if name := r.token(namedForm); name != nil {
		r.names[name[1]+name[2]] = r.captures + 1
		return r.capture()
	}
	if verb := r.token(verbForm); verb != nil {
		return r.verb(verb[1], verb[2]+verb[3])
	}
	if flags := r.token(flagsForm); flags != nil {
		return r.flagged(flags[1] != "", flags[2], flags[3], flags[4] == ":")
	}
	switch {
	case r.take("?>"), r.take("*atomic:"):
		return r.atomic(r.either(r.body(false)))
	case r.take("?|"):
		return r.either(r.body(true))
	case r.take("?("):
		return r.conditional()
	case strings.HasPrefix(r.rest, "?"), strings.HasPrefix(r.rest, "*"):
		return r.refuse(syntax.ErrInvalidPerlOp, "("+r.rest)
	case r.on("n"):
		return r.either(r.body(false))
	}
	return r.capture()
}

// body reads the branches of a group and its closing parenthesis. Flag changes inside end with the group.
func (r *reader) body(reset bool) []part {
	if r.depth++; r.depth > depthMax {
		r.fail(errLarge)
	}
	flags, text := r.flags, r.rest
	list := r.branches(reset)
	if !r.take(")") {
		r.refuse(syntax.ErrMissingParen, text)
	}
	r.flags = flags
	r.depth--
	return list
}

func (r *reader) capture() part {
	r.captures++
	number := r.captures
	open, shut := r.single(instruction{op: opSave, edge: 2 * number}), r.single(instruction{op: opSave, edge: 2*number + 1})
	group := r.sequence([]part{open, r.either(r.body(false)), shut})
	if r.groups[number] == nil {
		r.groups[number] = group
	}
	return group
}

// flagged changes the flags, either for a group of its own or up to the end of the enclosing group.
func (r *reader) flagged(anew bool, set, unset string, own bool) part {
	before := r.flags
	if !anew {
		set += before
	}
	r.flags = ""
	for _, flag := range "imnsxU" {
		if strings.ContainsRune(set, flag) && !strings.ContainsRune(unset, flag) {
			r.flags += string(flag)
		}
	}
	if !own {
		return nothing
	}
	group := r.either(r.body(false))
	r.flags = before
	return group
}

// lookAround reads the rest of a group that began with lookForm.
func (r *reader) lookAround(opening []string, condition bool) test {
	word, op := opening[3], opAhead
	if opening[1] == "<" || strings.Contains(word, "b") {
		op = opBehind
	}
	return r.look(r.body(false), op, opening[2] == "!" || strings.HasPrefix(word, "n"), condition)
}

// look returns the test for a look-around. As in PCRE, verbs inside affect the outer search unless it is negative or a condition.
func (r *reader) look(branches []part, op op, negative, condition bool) test {
	return func(yes, no int) int {
		if negative {
			yes, no = no, yes
		}
		i := instruction{op: op, confines: negative || condition, next: yes, other: no}
		if op == opBehind && r.refers {
			if within, fixed := r.backwards(branches); fixed {
				i.op, i.within = opAhead, within
				return r.add(i)
			}
		}
		i.within = r.writeRoutine(r.either(branches))
		return r.add(i)
	}
}

// conditional reads the rest of (?(condition)yes|no).
func (r *reader) conditional() part {
	text := r.rest
	holds := r.condition()
	list := append(r.body(false), nothing)
	if holds == nil || len(list) > 3 {
		return r.refuse(syntax.ErrInvalidPerlOp, "(?("+text)
	}
	return r.choose(holds, list[0], list[1])
}

// condition reads a condition. It returns nil if none follows.
func (r *reader) condition() test {
	if look := r.token(lookForm); look != nil {
		return r.lookAround(look, true)
	}
	switch found := r.token(conditionForm); {
	case found == nil:
		return nil
	case found[1] == "DEFINE":
		return func(_, no int) int { return no }
	case found[1] == "R":
		return r.groupTest(opIfCalled, "")
	default:
		return r.groupTest(opIfHeld, strings.Join(found[1:], ""))
	}
}

// refer returns a back reference to a group, or a call of it.
func (r *reader) refer(op op, group string) part {
	return r.choose(r.groupTest(op, group), nothing, never)
}

// groupTest returns an instruction that refers to a group, which may come later in the pattern. group is a name or a number, relative if it
// has a sign; "" is the whole pattern.
func (r *reader) groupTest(op op, group string) test {
	r.refers = true
	number, err := strconv.Atoi(group)
	switch {
	case strings.HasPrefix(group, "-"):
		number += r.captures + 1
	case strings.HasPrefix(group, "+"):
		number += r.captures
	}
	folding := r.on("i")
	return func(yes, no int) int {
		known := err == nil || group == ""
		if !known {
			number, known = r.names[group]
		}
		if !known || r.groups[number] == nil {
			r.refuse("there is no such group", group)
		}
		return r.add(instruction{op: op, edge: 2 * number, folding: folding, next: yes, other: no})
	}
}
