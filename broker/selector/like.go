package selector

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
)

// compileLike compiles SQL's LIKE. It is unknown for anything but a string.
func compileLike(term, patternTerm, escapeTerm any) (Selector, error) {
	pattern, isText := patternTerm.(string)
	escape, _ := escapeTerm.(string)
	if !isText || escapeTerm != erlang.Symbol("no_escape") && len([]rune(escape)) != 1 {
		return nil, errors.New("like needs a string as its pattern, and one character or no_escape after it")
	}
	expression, err := regexp.Compile(likeExpression(pattern, escape))
	if err != nil {
		return nil, fmt.Errorf("the pattern of like: %w", err)
	}
	return compileUnary(func(v value) value { return truthIf(v.kind == text, expression.Match(v.text)) }, term)
}

// likeExpression translates a pattern into a regular expression: _ is any character and % any number of them, unless escape precedes them.
func likeExpression(pattern, escape string) string {
	var out strings.Builder
	characters := []rune(pattern)
	for i := 0; i < len(characters); i++ {
		switch c := string(characters[i]); {
		case c == escape && i+1 < len(characters):
			i++
			out.WriteString(regexp.QuoteMeta(string(characters[i])))
		case c == "_":
			out.WriteString(".")
		case c == "%":
			out.WriteString(".*")
		default:
			out.WriteString(regexp.QuoteMeta(c))
		}
	}
	return "^(?s:" + out.String() + ")$"
}
