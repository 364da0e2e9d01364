package erlang

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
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
		return p.quoted('"', utf8.AppendRune)
	case rest[0] == '\'':
		name, err := p.quoted('\'', utf8.AppendRune)
		return Symbol(name), err
	case strings.HasPrefix(rest, `<<"`):
		p.at += 2
		text, err := p.quoted('"', appendLowByte)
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

// quoted reads a text between quotes. Like the text around it, an escaped character up to 255 is one byte. A greater one is added by wide.
func (p *termParser) quoted(quote byte, wide func([]byte, rune) []byte) (string, error) {
	var out []byte
	for i := p.at + 1; i < len(p.text); i++ {
		c := rune(p.text[i])
		if c == rune(quote) {
			p.at = i + 1
			return string(out), nil
		}
		if c == '\\' && i+1 < len(p.text) {
			var size int
			if c, size = unescape(p.text[i+1:]); size == 0 {
				p.at = i
				return "", errors.New("this escape is no character")
			}
			i += size
		}
		if c > math.MaxUint8 {
			out = wide(out, c)
		} else {
			out = appendLowByte(out, c)
		}
	}
	return "", errors.New("this text does not end")
}

// appendLowByte adds what a binary keeps of a character.
func appendLowByte(out []byte, c rune) []byte { return append(out, byte(c)) }

// escapes are the escapes of one letter. Any other escaped character stands for itself, unless it begins a code.
var escapes = map[byte]byte{'b': '\b', 'd': 0x7f, 'e': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 's': ' ', 't': '\t', 'v': '\v'}

// code matches the escapes that give a character's code: in octal, in hexadecimal, or as a control character.
var code = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:[0-7]{1,3}|x[[:xdigit:]]{2}|x\{[[:xdigit:]]+\}|\^[?-_a-z])`)
})

// unescape returns the character that the text after a backslash begins with, and the length of its escape: 0 if that is invalid.
func unescape(text string) (c rune, size int) {
	if !strings.ContainsRune("01234567x^", rune(text[0])) {
		return rune(cmp.Or(escapes[text[0]], text[0])), 1
	}
	escape, base := code().FindString(text), 8
	switch {
	case escape == "^?":
		return 0x7f, len(escape)
	case strings.HasPrefix(escape, "^"):
		return rune(escape[1] & 0x1f), len(escape)
	case strings.HasPrefix(escape, "x"):
		base = 16
	}
	n, err := strconv.ParseInt(strings.Trim(escape, "x{}"), base, 32)
	if err != nil || !utf8.ValidRune(rune(n)) {
		return 0, 0
	}
	return rune(n), len(escape)
}
