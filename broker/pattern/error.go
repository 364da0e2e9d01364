package pattern

import (
	"errors"
	"regexp/syntax"
	"strings"
)

// Error is the error for a pattern that could not be compiled.
type Error struct {
	Pattern string
	Err     error
}

// Error implements error.
func (e *Error) Error() string {
	return "invalid regular expression " + e.Pattern + ": " + e.Err.Error()
}

// Unwrap returns the compiler's error.
func (e *Error) Unwrap() error { return e.Err }

// Describe returns the error in PCRE's wording, and the offset at which it is detected.
func (e *Error) Describe() (reason string, at int) {
	_, err := syntax.Parse(e.Pattern, syntax.Perl)
	var fault *syntax.Error
	if !errors.As(err, &fault) || fault.Code == syntax.ErrInvalidPerlOp || fault.Code == syntax.ErrInvalidEscape {
		if !errors.As(e.Err, &fault) { // syntax that only Go's parser lacks is not the real error
			return e.Err.Error(), len(e.Pattern)
		}
	}
	end := len(e.Pattern)
	if at := strings.Index(e.Pattern, fault.Expr); at >= 0 {
		end = at + len(fault.Expr)
	}
	switch fault.Code {
	case syntax.ErrMissingParen:
		return "missing closing parenthesis", len(e.Pattern)
	case syntax.ErrUnexpectedParen:
		return "unmatched closing parenthesis", surplusParen(e.Pattern)
	case syntax.ErrMissingBracket:
		return "missing terminating ] for character class", len(e.Pattern)
	case syntax.ErrMissingRepeatArgument, syntax.ErrInvalidRepeatOp:
		return "quantifier does not follow a repeatable item", end
	case syntax.ErrInvalidRepeatSize:
		return "numbers out of order in {} quantifier", end - 1
	case syntax.ErrTrailingBackslash:
		return `\ at end of pattern`, len(e.Pattern)
	case syntax.ErrInvalidCharRange:
		return "range out of order in character class", end
	}
	return fault.Code.String(), end
}

// surplusParen returns the offset just after the first unmatched closing parenthesis.
func surplusParen(pattern string) int {
	open := 0
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '\\':
			i++
		case '(':
			open++
		case ')':
			if open--; open < 0 {
				return i + 1
			}
		}
	}
	return len(pattern)
}
