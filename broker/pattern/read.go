package pattern

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
)

// reader parses a pattern by PCRE's grammar. Single characters and character classes are left to Go's parser.
type reader struct {
	program
	rest     string
	flags    string // letters of the active flags
	depth    int
	items    int // read so far
	captures int // groups opened so far
	names    map[string]int
	groups   map[int]part // 0 is the whole pattern
	wrong    error        // the first error; parsing stops there

	labels        map[string]int // of marks, by their names
	lastLabel     int
	marksBranches bool // there is a (*THEN)
	branch        int  // label of the alternative being emitted
}

// depthMax is how deep groups may be nested.
const depthMax = 250

// routinesMax is how deep look-around and possessive quantifiers may be nested: each is a search of its own.
const routinesMax = 32

var errLarge = errors.New("the pattern is too long, or nested too deep")

// read compiles a pattern to a program.
func read(text string) (*program, error) {
	r := &reader{rest: text, names: map[string]int{}, groups: map[int]part{}, labels: map[string]int{}}
	r.token(settingForm)
	r.groups[0] = r.either(r.branches(false))
	if r.rest != "" {
		r.refuse(syntax.ErrUnexpectedParen, text)
	}
	if r.wrong == nil {
		r.link()
	}
	p := r.program
	return &p, r.wrong
}

func (r *reader) fail(err error) part {
	if r.wrong == nil {
		r.wrong = err
	}
	r.rest = ""
	return nothing
}

func (r *reader) refuse(code syntax.ErrorCode, where string) part {
	return r.fail(&syntax.Error{Code: code, Expr: where})
}

func (r *reader) on(flag string) bool { return strings.Contains(r.flags, flag) }

// take consumes text if it comes next.
func (r *reader) take(text string) (taken bool) {
	r.rest, taken = strings.CutPrefix(r.rest, text)
	return taken
}

// token consumes a token if it comes next, and returns it with its submatches.
func (r *reader) token(form func() *regexp.Regexp) []string {
	found := form().FindStringSubmatch(r.rest)
	if found != nil {
		r.rest = r.rest[len(found[0]):]
	}
	return found
}

// branches reads alternatives up to a closing parenthesis. With reset, group numbering restarts in each.
func (r *reader) branches(reset bool) (list []part) {
	first, most := r.captures, r.captures
	for more := true; more; more = r.take("|") {
		if reset {
			r.captures = first
		}
		var items []part
		for r.skipComments(); r.rest != "" && r.rest[0] != '|' && r.rest[0] != ')'; r.skipComments() {
			items = append(items, r.quantified(r.item()))
		}
		list, most = append(list, r.sequence(items)), max(most, r.captures)
	}
	r.captures = most
	return list
}

var (
	commentForm    = tokenRegexp(`\(\?[#C][^)]*\)|\\Q\\E|\\E`) // and callouts, which do nothing in RabbitMQ
	spaceForm      = tokenRegexp(`[\s\v]+|#.*`)
	numberForm     = tokenRegexp(`\\([1-7]\d+)`)
	quantifierForm = tokenRegexp(`[*+?]|\{(\d+,?\d*|,\d+)\}`)
)

func (r *reader) skipComments() {
	for more := true; more; {
		more = r.token(commentForm) != nil || r.on("x") && r.token(spaceForm) != nil
	}
}

// item reads what a quantifier would repeat.
func (r *reader) item() part {
	if r.items++; r.items > programMax {
		return r.fail(errLarge)
	}
	if q := r.token(quantifierForm); q != nil {
		return r.refuse(syntax.ErrMissingRepeatArgument, q[0])
	}
	if r.beginsOctal() {
		return r.atom()
	}
	if found := r.token(referenceForm); found != nil {
		return r.refer(opReference, strings.Join(found[1:], ""))
	}
	if found := r.token(callForm); found != nil {
		return r.refer(opCall, strings.Join(found[1:], ""))
	}
	if r.take("(") {
		return r.group()
	}
	return r.atom()
}

// beginsOctal reports whether a character in octal comes next: a number of several digits that is above those of the groups so far.
func (r *reader) beginsOctal() bool {
	found := numberForm().FindStringSubmatch(r.rest)
	if found == nil {
		return false
	}
	number, _ := strconv.Atoi(found[1]) // one that is too large gives the greatest int
	return number > r.captures
}

// quantified reads the quantifier after an item, if there is one.
func (r *reader) quantified(item part) part {
	r.skipComments()
	q := r.token(quantifierForm)
	if q == nil {
		return item
	}
	least, most, ok := bounds(q[0])
	switch {
	case !ok:
		return r.refuse(syntax.ErrInvalidRepeatSize, q[0])
	case r.take("+"):
		return r.atomic(r.repeat(item, least, most, false))
	}
	return r.repeat(item, least, most, r.take("?") != r.on("U"))
}

// bounds returns how often a quantifier repeats.
func bounds(quantifier string) (least, most int, ok bool) {
	switch quantifier {
	case "*":
		return 0, unbounded, true
	case "+":
		return 1, unbounded, true
	case "?":
		return 0, 1, true
	}
	from, to, ranges := strings.Cut(strings.Trim(quantifier, "{}"), ",")
	least, err := strconv.Atoi("0" + from)
	switch {
	case err != nil || !ranges:
		return least, least, err == nil
	case to == "":
		return least, unbounded, true
	}
	most, err = strconv.Atoi(to)
	return least, most, err == nil && least <= most
}
