package erlang

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// Symbol is an atom that was parsed.
type Symbol string

// Tuple is a tuple that was parsed.
type Tuple []any

// termParser reads a term.
type termParser struct {
	text     string
	at       int
	depth    int
	depthMax int
}

// Parse parses one term, optionally followed by a dot. A term is a Symbol, a Tuple, a list as []any, a string or binary as string, an int64
// or a float64. It may be nested depthMax deep.
func Parse(text string, depthMax int) (any, error) {
	p := termParser{text: text, depthMax: depthMax}
	term, err := p.term()
	if err != nil {
		return nil, fmt.Errorf("at character %d: %w", p.at+1, err)
	}
	if strings.HasPrefix(p.rest(), ".") {
		p.at++
	}
	if p.rest() != "" {
		return nil, fmt.Errorf("at character %d: there is more than one term", p.at+1)
	}
	return term, nil
}

// rest skips white space and comments and returns the remaining text.
func (p *termParser) rest() string {
	for {
		left := p.text[p.at:]
		trimmed := strings.TrimLeft(left, " \t\r\n")
		p.at += len(left) - len(trimmed)
		if !strings.HasPrefix(trimmed, "%") {
			return trimmed
		}
		comment, _, _ := strings.Cut(trimmed, "\n")
		p.at += len(comment)
	}
}

func (p *termParser) term() (any, error) {
	p.depth++
	defer func() { p.depth-- }()
	rest := p.rest()
	switch {
	case p.depth > p.depthMax:
		return nil, errors.New("it is nested too deep")
	case rest == "":
		return nil, errors.New("the term does not end")
	case rest[0] == '{':
		items, err := p.items('}')
		return Tuple(items), err
	case rest[0] == '[':
		return p.items(']')
	case rest[0] == '"':
		return p.quoted('"')
	case rest[0] == '\'':
		name, err := p.quoted('\'')
		return Symbol(name), err
	case strings.HasPrefix(rest, `<<"`):
		p.at += 2
		text, err := p.quoted('"')
		if err == nil && !strings.HasPrefix(p.text[p.at:], ">>") {
			return nil, errors.New("this binary does not end in >>")
		}
		p.at += 2
		return text, err
	}
	word := bareWord().FindString(rest)
	if word == "" {
		return nil, fmt.Errorf("%q begins no atom, number, string, tuple or list", rest[0])
	}
	term, err := atomOrNumber(word)
	if err != nil {
		return nil, errors.New("this number is too large")
	}
	p.at += len(word)
	return term, nil
}

// bareWord matches an atom without quotes, or a decimal number.
var bareWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:[a-z][\w@]*|-?\d+(?:\.\d+(?:[eE][-+]?\d+)?)?)`) })

func atomOrNumber(word string) (any, error) {
	switch {
	case word[0] >= 'a':
		return Symbol(word), nil
	case strings.Contains(word, "."):
		return strconv.ParseFloat(word, 64)
	}
	return strconv.ParseInt(word, 10, 64)
}

// items reads the comma-separated terms between brackets.
func (p *termParser) items(closing byte) (items []any, err error) {
	p.at++
	if rest := p.rest(); rest != "" && rest[0] == closing {
		p.at++
		return nil, nil
	}
	for {
		item, err := p.term()
		if err != nil {
			return nil, err
		}
		items = append(items, item)
		rest := p.rest()
		switch {
		case rest != "" && rest[0] == closing:
			p.at++
			return items, nil
		case rest == "" || rest[0] != ',':
			return nil, fmt.Errorf("a comma or %c is missing", closing)
		}
		p.at++
	}
}

// escapes are the backslash escapes. Any other escaped character stands for itself.
var escapes = map[byte]byte{'n': '\n', 't': '\t', 'r': '\r', 's': ' '}

func (p *termParser) quoted(quote byte) (string, error) {
	var out strings.Builder
	for i := p.at + 1; i < len(p.text); i++ {
		switch b := p.text[i]; {
		case b == quote:
			p.at = i + 1
			return out.String(), nil
		case b == '\\' && i+1 < len(p.text):
			i++
			out.WriteByte(cmp.Or(escapes[p.text[i]], p.text[i]))
		default:
			out.WriteByte(b)
		}
	}
	return "", errors.New("this text does not end")
}
