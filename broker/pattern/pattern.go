// Package pattern owns the regular expressions that users write for names: of permissions, policies, limits and filters. They are
// PCRE's, searched for anywhere in a name.
//
//  1. Compile reads a pattern. What Go's engine knows and is short goes to it. The rest, with look-around, possessive quantifiers,
//     conditions, recursion or references to groups, goes to a search of this package.
//  2. Match says whether a name has the pattern. That takes a number of steps that is bounded, is the same on every node, and
//     depends on no clock.
//  3. Foresee asks for names before somebody has to wait for the answers, and tells if the pattern is too slow for them.
package pattern

import (
	"errors"
	"fmt"
	"iter"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
)

// Pattern is a regular expression. It is safe for concurrent use; a nil Pattern matches nothing.
type Pattern struct {
	text   string
	linear *regexp.Regexp
	other  *program

	foreseen atomic.Int64 // how many names there are in answers
	answers  sync.Map     // by name
}

// shortMax is how many instructions a pattern may have that Go's engine gets: it has no limit on its steps.
const shortMax = 500

// compiled are patterns by their texts: the one that somebody has asked for names is the one that a policy gets. What is in it is the
// same for everybody. The least recently used is forgotten.
var compiled, _ = lru.New[string, *Pattern](compiledMax) // the size is right

const compiledMax = 1024

// Compile reads a pattern; the error is for the one who wrote it.
func Compile(text string) (*Pattern, error) {
	if p, known := compiled.Get(text); known {
		return p, nil
	}
	p, err := compileNew(text)
	if err != nil {
		return nil, err
	}
	if first, known, _ := compiled.PeekOrAdd(text, p); known { // somebody else was faster
		return first, nil
	}
	return p, nil
}

// Empty is the pattern that the empty name has alone, written as nothing: a permission for no name that there is.
var Empty = &Pattern{linear: regexp.MustCompile("^$")}

// Stored is Compile for a pattern that was accepted once. If it can no longer be read it matches nothing.
func Stored(text string) *Pattern {
	p, err := Compile(text)
	if err != nil {
		return &Pattern{text: text}
	}
	return p
}

func compileNew(text string) (*Pattern, error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err == nil && !strings.Contains(text, "{,") { // {,3} is three characters for Go, and a quantifier for PCRE
		code, err := syntax.Compile(tree.Simplify())
		if err != nil {
			return nil, err
		}
		if len(code.Inst) <= shortMax {
			linear, err := regexp.Compile(text)
			return &Pattern{text: text, linear: linear}, err
		}
	}
	var fault *syntax.Error
	if errors.As(err, &fault) && (fault.Code == syntax.ErrLarge || fault.Code == syntax.ErrNestingDepth) {
		return nil, err
	}
	p, err := read(text)
	if err != nil {
		return nil, err
	}
	return &Pattern{text: text, other: p}, nil
}

// String is the pattern as it was written.
func (p *Pattern) String() string { return p.text }

// Match searches a name. One that takes too many steps does not match.
func (p *Pattern) Match(name string) bool {
	if p == nil {
		return false
	}
	if p.foreseen.Load() > 0 {
		if answer, ok := p.answers.Load(name); ok {
			return answer.(bool)
		}
	}
	found, _ := p.search(name)
	return found
}

func (p *Pattern) search(name string) (found, decided bool) {
	switch {
	case p.linear != nil:
		return p.linear.MatchString(name), true
	case p.other != nil:
		return p.other.find(name)
	}
	return false, true
}

// Quick tells that no name takes long.
func (p *Pattern) Quick() bool { return p == nil || p.other == nil }

// A pattern is too slow if it takes longer than slowTime for all names, and more than slowName for one of them on average.
const (
	slowTime = time.Second
	slowName = 20 * time.Microsecond
)

// ErrSlow is returned for a pattern that takes too long for the names that it is for.
var ErrSlow = errors.New("too slow")

// Foresee finds the answers for names, which Match gives without a search until forget is called. The error says for which name the
// pattern is too slow.
func (p *Pattern) Foresee(names iter.Seq[string]) (forget func(), err error) {
	var asked []string
	forget = func() {
		for _, name := range asked {
			if _, was := p.answers.LoadAndDelete(name); was {
				p.foreseen.Add(-1)
			}
		}
	}
	began := time.Now()
	for name := range names {
		found, decided := p.search(name)
		if _, known := p.answers.LoadOrStore(name, found); !known {
			p.foreseen.Add(1)
			asked = append(asked, name)
		}
		spent := time.Since(began)
		if !decided || spent > slowTime && spent/time.Duration(len(asked)+1) > slowName {
			forget()
			return func() {}, fmt.Errorf("%w: the pattern %s takes too long for the name %q; write it without nested repetitions", ErrSlow, p.text, name)
		}
	}
	return forget, nil
}
