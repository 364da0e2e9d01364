package browse

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits on the size of a filter.
const (
	matchMax      = 4096 // bytes
	conditionsMax = 32
)

// Parse reads conditions such as
//
//	routing_key = orders.new and headers.customer = 42 and body ~ "not found" and age > 1h30m
//
// in the grammar
//
//	match     = [ condition { "and" condition } ]
//	condition = field operator value
//	field     = one of fields | "headers." ( name | quoted )
//	operator  = "=" | "!=" | "~" | "!~" | "<" | "<=" | ">" | ">="
//	value     = quoted | text without white space
//	quoted    = '"' text '"' | "'" text "'", in which a backslash escapes the next character
//
// An error names the position and the problem. An empty match yields nil, which matches everything. What is probably a slip is refused:
// with != it would match every message, and matches are used to delete.
func Parse(match string) (*Match, error) {
	if len(match) > matchMax {
		return nil, fmt.Errorf("the match has %d bytes; %d are the most", len(match), matchMax)
	}
	if !utf8.ValidString(match) {
		return nil, fmt.Errorf("the match is not UTF-8")
	}
	p := parser{text: match}
	if p.blanks(); p.at == len(match) {
		return nil, nil
	}
	x := &Match{}
	for {
		c, err := p.condition()
		if err != nil {
			return nil, err
		}
		x.conditions = append(x.conditions, c)
		if p.blanks(); p.at == len(match) {
			return x, nil
		}
		begins := p.at
		if p.word() != "and" {
			return nil, p.wrong(begins, `"and" is missing between two conditions, or quotes around a value with blanks`)
		}
		if len(x.conditions) == conditionsMax {
			return nil, p.wrong(begins, fmt.Sprintf("there are more than %d conditions", conditionsMax))
		}
	}
}

type parser struct {
	text string
	at   int
}

func (p *parser) wrong(at int, what string) error {
	return fmt.Errorf("match, character %d: %s", utf8.RuneCountInString(p.text[:at])+1, what)
}

func (p *parser) blanks() {
	rest := strings.TrimLeftFunc(p.text[p.at:], unicode.IsSpace)
	p.at = len(p.text) - len(rest)
}

// word reads a name or keyword.
func (p *parser) word() string {
	rest := p.text[p.at:]
	end := strings.IndexFunc(rest, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`=!~<>"'`, r) })
	if end < 0 {
		end = len(rest)
	}
	p.at += end
	return rest[:end]
}

func (p *parser) condition() (c condition, err error) {
	p.blanks()
	begins := p.at
	name := p.word()
	if rest, is := strings.CutPrefix(name, headersField); is {
		c.header = rest
		if rest == "" && p.atQuote() {
			if c.header, err = p.quoted(); err != nil {
				return c, err
			}
		}
		if c.header == "" {
			return c, p.wrong(begins, "the name of a header is missing, as in headers.customer")
		}
	} else {
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		if i < 0 {
			return c, p.wrong(begins, fmt.Sprintf("there is no field %q; there are %s", name, fieldNames()))
		}
		c.field = fields[i]
	}
	p.blanks()
	i := slices.IndexFunc(operators, func(o operator) bool { return strings.HasPrefix(p.text[p.at:], string(o)) })
	if i < 0 {
		return c, p.wrong(p.at, "an operator is missing: there are "+operatorNames)
	}
	c.by = operators[i]
	if p.at += len(c.by); p.atOneOf("=~") {
		return c, p.wrong(p.at-len(c.by), fmt.Sprintf("there is no operator %s; there are %s", p.text[p.at-len(c.by):p.at+1], operatorNames))
	}
	p.blanks()
	return c, p.value(&c)
}

const operatorNames = "=, !=, ~ (contains), !~, <, <=, > and >="

func fieldNames() string {
	names := make([]string, len(fields))
	for i := range fields {
		names[i] = fields[i].name
	}
	return strings.Join(names, ", ") + ", " + headersField + "NAME"
}

// value reads the value that the field is compared with, and checks that it suits the field and operator.
func (p *parser) value(c *condition) error {
	begins := p.at
	text, err := p.literal()
	if err != nil {
		return err
	}
	c.text = []byte(text)
	var wrong error
	if c.field.name == "age" {
		c.number.float, wrong = seconds(text)
	} else {
		c.number, wrong = parseNumber(text)
	}
	c.isText = wrong != nil
	switch {
	case c.field.numeric && (c.by == contains || c.by == lacks):
		return p.wrong(begins, c.field.name+" is a number: it contains nothing")
	case text == "" && (c.by == contains || c.by == lacks):
		return p.wrong(begins, `every text contains ""`)
	case c.field.name == "reason" && c.by == unequal && !slices.Contains(reasons, text): // = may look for what a client has written
		return p.wrong(begins, fmt.Sprintf("the broker never gives the reason %q; it is one of %s", text, strings.Join(reasons, ", ")))
	case c.field.words != nil && !slices.Contains(c.field.words, text):
		return p.wrong(begins, fmt.Sprintf("%s is never %q; it is one of %s", c.field.name, text, strings.Join(c.field.words, ", ")))
	case c.isText && c.field.name == "age":
		return p.wrong(begins, fmt.Sprintf("%q is no age: write 90s, 15m, 2h or 7d", text))
	case c.isText && (c.field.numeric || slices.Contains([]operator{less, atMost, more, atLeast}, c.by)):
		return p.wrong(begins, fmt.Sprintf("%q is no number", text))
	}
	return nil
}

// literal reads a value, with or without quotes.
func (p *parser) literal() (string, error) {
	switch {
	case p.atQuote():
		return p.quoted()
	case p.atOneOf("“”„‘’«`"):
		return "", p.wrong(p.at, `these are no quotes here: write " or ' around the value`)
	}
	text := p.text[p.at:]
	if end := strings.IndexFunc(text, unicode.IsSpace); end >= 0 {
		text = text[:end]
	}
	if p.at += len(text); text == "" {
		return "", p.wrong(p.at, `a value is missing; nothing is ""`)
	}
	return text, nil
}

// atOneOf reports whether the next character is one of these.
func (p *parser) atOneOf(characters string) bool {
	next, size := utf8.DecodeRuneInString(p.text[p.at:])
	return size > 0 && strings.ContainsRune(characters, next)
}

func (p *parser) atQuote() bool { return p.atOneOf(`"'`) }

// seconds reads an age: numbers with units, such as 1h30m; a number alone is seconds.
func seconds(text string) (sum float64, err error) {
	if text == "" || strings.Contains(text, "-") {
		return 0, strconv.ErrSyntax
	}
	if n, err := parseNumber(text); err == nil {
		return n.float, nil
	}
	for text != "" {
		end := strings.IndexAny(text, "smhd")
		if end < 0 {
			return 0, strconv.ErrSyntax
		}
		n, err := parseNumber(text[:end])
		if err != nil {
			return 0, err
		}
		sum += n.float * map[byte]float64{'s': 1, 'm': 60, 'h': 3600, 'd': 86400}[text[end]]
		text = text[end+1:]
	}
	return sum, nil
}

func (p *parser) quoted() (string, error) {
	begins := p.at
	var b strings.Builder
	for p.at++; p.at < len(p.text); p.at++ {
		switch c := p.text[p.at]; {
		case c == p.text[begins]:
			p.at++
			return b.String(), nil
		case c == '\\' && p.at+1 < len(p.text):
			p.at++
			b.WriteByte(p.text[p.at])
		default:
			b.WriteByte(c)
		}
	}
	return "", p.wrong(begins, "these quotes do not end")
}
