package erlang

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// These functions write what Erlang can read back, whatever the length or the characters.

var plainAtom = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z][A-Za-z0-9_@]*$`) })

var reservedWords = []string{
	"after", "and", "andalso", "band", "begin", "bnot", "bor", "bsl", "bsr", "bxor", "case", "catch", "cond", "div", "else", "end", "fun", "if", "let",
	"maybe", "not", "of", "or", "orelse", "receive", "rem", "try", "when", "xor",
}

// Atom formats a name as an atom: quoted unless it is a plain word.
func Atom(name string) string {
	if plainAtom().MatchString(name) && !slices.Contains(reservedWords, name) {
		return name
	}
	return quote(name, '\'')
}

// Binary formats a text as a binary.
func Binary(text string) string {
	switch {
	case text == "":
		return "<<>>"
	case strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }):
		return "<<" + quote(text, '"') + "/utf8>>"
	}
	return "<<" + quote(text, '"') + ">>"
}

// Number formats a number of JSON. In Erlang an exponent needs a decimal point before it.
func Number(text string) string {
	if at := strings.IndexAny(text, "eE"); at >= 0 && !strings.Contains(text, ".") {
		return text[:at] + ".0" + text[at:]
	}
	return text
}

func quote(text string, mark rune) string {
	var b strings.Builder
	b.WriteRune(mark)
	for _, r := range text {
		switch {
		case r == mark || r == '\\':
			b.WriteString(`\` + string(r))
		case unicode.IsControl(r):
			fmt.Fprintf(&b, `\%03o`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteRune(mark)
	return b.String()
}
