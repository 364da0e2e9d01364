package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// tokenRegexp returns the matcher for a token of PCRE's grammar. It is compiled lazily, since most brokers never need it.
func tokenRegexp(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:` + text + `)`) })
}

// escapeText is the form of an escape, in brackets and outside.
const escapeText = `\\(?:[opPx]\{[^}\\]*\}|[pPc].|x[[:xdigit:]]{1,2}|u[[:xdigit:]]{4}|[0-7]{1,3}|(?s:.))`

var (
	escapeForm = tokenRegexp(escapeText)
	classForm  = tokenRegexp(`\[\^?\]?`)
	memberForm = tokenRegexp(`\[:\^?[a-z]+:\]|\\Q((?s:.*?))(?:\\E|$)|` + escapeText + `|[^\]]`)
)

// escapes and members translate what PCRE supports and Go's parser does not, outside and inside brackets respectively.
var (
	escapes = map[string]string{`\N`: `[^\n]`, `\Z`: `\z`, `\G`: `\A`, `\C`: `(?s:.)`, `\e`: `\x1b`}
	members = map[string]string{`\e`: `\x1b`, `\b`: `\x08`, `\E`: ``, `\8`: `8`, `\9`: `9`, `\g`: `g`, `\k`: `k`}
)

// atom reads a character, a character class or an anchor.
func (r *reader) atom() part {
	switch {
	case r.take(`\Q`):
		return r.quoted()
	case r.take(`\K`): // the start of the match is irrelevant
		return nothing
	case r.take(`\X`): // a character with its combining marks
		return r.atomic(r.sequence([]part{r.simple(`(?s:.)`), r.repeat(r.simple(`\pM`), 0, unbounded, false)}))
	case r.take(`\R`):
		return r.atomic(r.either([]part{r.sequence([]part{r.simple(`\r`), r.simple(`\n`)}), r.simple(`[` + vertical + `]`)}))
	case r.take(`[[:<:]]`): // the start of a word
		return r.wordEdge(true)
	case r.take(`[[:>:]]`):
		return r.wordEdge(false)
	}
	if escape := r.token(escapeForm); escape != nil {
		if set, known := r.setOf(escape[0]); known {
			return r.simple("[" + set + "]")
		}
		return r.simple(translate(escapes, escape[0]))
	}
	if opening := r.token(classForm); opening != nil {
		return r.class(opening[0])
	}
	_, size := utf8.DecodeRuneInString(r.rest)
	text := r.rest[:size]
	r.rest = r.rest[size:]
	return r.simple(text)
}

// wordEdge returns the anchor for the start of a word, or for its end.
func (r *reader) wordEdge(start bool) part {
	return r.sequence([]part{r.simple(`\b`), r.choose(r.look([]part{r.simple(`\w`)}, opAhead, !start, false), nothing, never)})
}

func translate(by map[string]string, text string) string {
	if other, known := by[text]; known {
		return other
	}
	if letter, control := strings.CutPrefix(text, `\c`); control && len(letter) == 1 {
		return fmt.Sprintf(`\x%02x`, strings.ToUpper(letter)[0]^0x40)
	}
	if digits, is := strings.CutPrefix(text, `\x`); is && len(digits) == 1 {
		return `\x0` + digits
	}
	digits := strings.TrimSuffix(strings.TrimPrefix(text[1:], "o{"), "}")
	if number, err := strconv.ParseUint(digits, 8, 21); err == nil && text[0] == '\\' { // Go's parser takes neither \1 to \7 nor \o
		return fmt.Sprintf(`\x{%x}`, number)
	}
	if number, is := strings.CutPrefix(text, `\u`); is && number != "" { // not PCRE syntax, but the first release accepted and stored it
		return `\x{` + number + `}`
	}
	return text
}

// quoted reads the characters up to \E. A following quantifier applies to the last one.
func (r *reader) quoted() part {
	var text string
	if text, r.rest, _ = strings.Cut(r.rest, `\E`); text == "" {
		return nothing
	}
	if r.items += len(text); r.items > programMax {
		return r.fail(errLarge)
	}
	var list []part
	for _, c := range text {
		list = append(list, r.simple(regexp.QuoteMeta(string(c))))
	}
	list[len(list)-1] = r.quantified(list[len(list)-1])
	return r.sequence(list)
}

// class reads the rest of a bracketed character class.
func (r *reader) class(opening string) part {
	text := []byte(opening)
	for member := r.token(memberForm); member != nil; member = r.token(memberForm) {
		text = append(text, r.memberOf(member[0], member[1])...)
	}
	if !r.take("]") {
		return r.refuse(syntax.ErrMissingBracket, string(text))
	}
	return r.simple(string(text) + "]")
}

// memberOf translates one member of a class, or the characters that are quoted by \Q and \E.
func (r *reader) memberOf(member, quoted string) string {
	if set, known := r.setOf(member); known {
		return set
	}
	if !strings.HasPrefix(member, `\Q`) {
		return translate(members, member)
	}
	var list strings.Builder
	for _, c := range quoted {
		fmt.Fprintf(&list, `\x{%x}`, c)
	}
	return list.String()
}

// simple parses an atom with Go's parser, under the current flags.
func (r *reader) simple(text string) part {
	flags := syntax.Perl
	if r.on("i") {
		flags |= syntax.FoldCase
	}
	if r.on("s") {
		flags |= syntax.DotNL
	}
	if r.on("m") {
		flags &^= syntax.OneLine
	}
	tree, err := syntax.Parse(text, flags)
	if err != nil {
		return r.fail(err)
	}
	code, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return r.fail(err)
	}
	return r.single(instruction{op: opAtom, atom: &code.Inst[code.Start]})
}
