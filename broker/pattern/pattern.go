// Package pattern implements the regular expressions that users write for names in permissions, policies, limits and filters. They use PCRE
// syntax and are unanchored.
//
//  1. Compile parses a pattern. Short patterns that Go's engine supports use that engine. The rest (look-around, possessive quantifiers,
//     conditions, recursion, back references) use this package's backtracking search.
//  2. Match reports whether a name matches. The number of steps is bounded, is the same on every node, and does not depend on a clock.
//  3. Precompute matches names in advance, before others have to wait for the results, and reports if the pattern is too slow for them.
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
	"unicode/utf8"

	lru "github.com/hashicorp/golang-lru/v2"
)

// Pattern is a regular expression. It is safe for concurrent use; a nil Pattern matches nothing.
type Pattern struct {
	text   string
	linear *regexp.Regexp
	needs  string // every name that linear matches contains it
	other  *program

	precomputed atomic.Int64 // number of names in answers
	answers     sync.Map     // precomputed results, by name
}

// shortMax is the most instructions of a pattern that is left to Go's engine, which has no step limit.
const shortMax = 500

// compiled is a process-wide LRU cache of patterns by text, so that a policy gets the very Pattern whose results were precomputed. Its
// contents are the same for all callers.
var compiled, _ = lru.New[string, *Pattern](compiledMax) // the size is valid

const compiledMax = 1024

// Compile parses a pattern. The error is meant for the pattern's author.
func Compile(text string) (*Pattern, error) {
	if p, known := compiled.Get(text); known {
		return p, nil
	}
	p, err := compileNew(text)
	if err != nil {
		return nil, err
	}
	if first, known, _ := compiled.PeekOrAdd(text, p); known { // another goroutine was faster
		return first, nil
	}
	return p, nil
}

// Empty is the empty permission pattern. It matches only the empty name, and so permits no real name.
var Empty = &Pattern{linear: regexp.MustCompile("^$")}

// Stored is Compile for a pattern that was accepted earlier. If it fails to compile, it matches nothing.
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
			return &Pattern{text: text, linear: linear, needs: needed(tree)}, err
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

// needed returns a text that every match contains. Looking for it rules out most of a vhost's policies faster than the engine does.
func needed(tree *syntax.Regexp) (text string) {
	if tree.Op == syntax.OpLiteral && tree.Flags&syntax.FoldCase == 0 {
		text, _, _ = strings.Cut(string(tree.Rune), string(utf8.RuneError)) // that rune also matches invalid bytes
	}
	if tree.Op == syntax.OpConcat || tree.Op == syntax.OpCapture {
		for _, part := range tree.Sub {
			if own := needed(part); len(own) > len(text) {
				text = own
			}
		}
	}
	return text
}

// String is the pattern as it was written.
func (p *Pattern) String() string { return p.text }

// Match reports whether a name matches. A search that exceeds the step limit does not match.
func (p *Pattern) Match(name string) bool {
	if p == nil {
		return false
	}
	if p.precomputed.Load() > 0 {
		if answer, ok := p.answers.Load(name); ok {
			return answer.(bool)
		}
	}
	found, _ := p.Search(name)
	return found
}

// Search is Match for callers that negate the result. decided is false if the search has exceeded the step limit.
func (p *Pattern) Search(name string) (found, decided bool) {
	switch {
	case p.linear != nil:
		return strings.Contains(name, p.needs) && p.linear.MatchString(name), true
	case p.other != nil:
		return p.other.find(name)
	}
	return false, true
}

// Quick reports whether matching is fast for every name.
func (p *Pattern) Quick() bool { return p == nil || p.other == nil }

// A pattern is too slow if it takes more than slowTime for all names together and more than slowName per name on average.
const (
	slowTime = time.Second
	slowName = 20 * time.Microsecond
)

// searchTime is the most that one search counts for. Its steps are limited, so a longer one means that the process has paused.
const searchTime = 50 * time.Millisecond

// ErrSlow is returned for a pattern that is too slow for the names it will be matched against.
var ErrSlow = errors.New("too slow")

// Precompute caches the results for names; Match returns them without a search until forget is called. The error reports the name for which
// the pattern is too slow.
func (p *Pattern) Precompute(names iter.Seq[string]) (forget func(), err error) {
	var asked []string
	forget = func() {
		for _, name := range asked {
			if _, was := p.answers.LoadAndDelete(name); was {
				p.precomputed.Add(-1)
			}
		}
	}
	var spent time.Duration
	for name := range names {
		began := time.Now()
		found, decided := p.Search(name)
		spent += min(time.Since(began), searchTime)
		if _, known := p.answers.LoadOrStore(name, found); !known {
			p.precomputed.Add(1)
			asked = append(asked, name)
		}
		if !decided || spent > slowTime && spent/time.Duration(len(asked)+1) > slowName {
			forget()
			return func() {}, fmt.Errorf("%w: the pattern %s takes too long for the name %q; write it without nested repetitions", ErrSlow, p.text, name)
		}
	}
	return forget, nil
}
