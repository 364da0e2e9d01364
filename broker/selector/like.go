package selector

import (
	"errors"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/erlang"
)

// likePattern is the characters that a string must have, and wildcards. A regular expression would take kilobytes for each binding.
type likePattern []rune

// The wildcards, which are no characters.
const (
	anyOne  = -1 // _
	anyMany = -2 // %
)

// compileLike compiles SQL's LIKE. It is unknown for anything but a string.
func compileLike(term, patternTerm, escapeTerm any) (Selector, error) {
	written, isText := patternTerm.(string)
	escape, _ := escapeTerm.(string)
	if !isText || escapeTerm != erlang.Symbol("no_escape") && utf8.RuneCountInString(escape) != 1 {
		return nil, errors.New("like needs a string as its pattern, and one character or no_escape after it")
	}
	pattern := parseLike([]rune(written), escape)
	return compileUnary(func(v value) value { return truthIf(v.kind == text, pattern.matches(v.text)) }, term)
}

// parseLike finds the wildcards: each _ and % that escape does not precede.
func parseLike(written []rune, escape string) (pattern likePattern) {
	for i := 0; i < len(written); i++ {
		c := written[i]
		switch {
		case string(c) == escape && i+1 < len(written):
			i++
			c = written[i]
		case c == '_':
			c = anyOne
		case c == '%':
			c = anyMany
		}
		pattern = append(pattern, c)
	}
	return pattern
}

// matches reports whether the pattern covers all of s. After a mismatch only the last % takes one more character: it can take whatever an
// earlier one could.
func (p likePattern) matches(s []byte) bool {
	var behindMany likePattern // what follows the last %, and where that was tried
	var tried []byte
	for len(p) > 0 || len(s) > 0 {
		c, size := utf8.DecodeRune(s)
		switch {
		case len(p) > 0 && p[0] == anyMany:
			p = p[1:]
			behindMany, tried = p, s
		case len(p) > 0 && size > 0 && (p[0] == anyOne || p[0] == c):
			p, s = p[1:], s[size:]
		case len(tried) == 0:
			return false
		default:
			_, size = utf8.DecodeRune(tried)
			tried = tried[size:]
			p, s = behindMany, tried
		}
	}
	return true
}
