package directory

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/pattern"
)

// evaluation is the context of a running query: the connection, the user and the values of the variables.
type evaluation struct {
	conn   *ldap.Conn
	args   map[string]string
	userDN string
	groups string // search base for groups
}

// errUndecided is the result of a query about an entry that is missing or hidden, of a "for" without a matching clause, and of a faulty
// comparison. It denies, also below a "not": a list of banned users that cannot be read must not admit them.
var errUndecided = errors.New("the entry is missing or hidden, no clause applies, or a pattern or variable is invalid")

// Query is a boolean query about a user.
type Query func(*evaluation) (bool, error)

// words is a query that yields strings, of which one must match.
type words func(*evaluation) ([]string, error)

// depthMax is how deep a query may be nested.
const depthMax = 100

// ParseQuery parses a query in the syntax of RabbitMQ's configuration.
func ParseQuery(text string) (Query, error) {
	term, err := erlang.Parse(text, depthMax)
	if err != nil {
		return nil, err
	}
	return compile(term)
}

// Tag is a tag and the query that decides who has it.
type Tag struct {
	Name string
	Has  Query
}

// ParseTags reads a list of tags with their queries: [{administrator, QUERY}, ...].
func ParseTags(text string) (tags []Tag, err error) {
	term, err := erlang.Parse(text, depthMax)
	if err != nil {
		return nil, err
	}
	pairs, isList := term.([]any)
	if !isList {
		return nil, errors.New("is no list of tags")
	}
	for _, pair := range pairs {
		t, _ := pair.(erlang.Tuple)
		if len(t) != 2 {
			return nil, errors.New("has something that is no {TAG, QUERY}")
		}
		name, _ := t[0].(erlang.Symbol)
		if name == "" {
			return nil, errors.New("has a tag that is no atom")
		}
		has, err := compile(t[1])
		if err != nil {
			return nil, err
		}
		tags = append(tags, Tag{string(name), has})
	}
	return tags, nil
}

func compile(term any) (Query, error) {
	t, _ := term.(erlang.Tuple)
	if len(t) == 0 {
		return nil, fmt.Errorf("%v is no query", term)
	}
	name, _ := t[0].(erlang.Symbol)
	switch {
	case name == "constant" && len(t) == 2 && (t[1] == erlang.Symbol("true") || t[1] == erlang.Symbol("false")):
		return func(*evaluation) (bool, error) { return t[1] == erlang.Symbol("true"), nil }, nil
	case name == "not" && len(t) == 2:
		inner, err := compile(t[1])
		return func(e *evaluation) (bool, error) {
			yes, err := inner(e)
			return !yes && err == nil, err
		}, err
	case (name == "and" || name == "or") && len(t) == 2:
		return compileAll(t[1], name == "and")
	case name == "for" && len(t) == 2:
		return compileFor(t[1])
	case name == "equals" && len(t) == 3:
		return compilePair(t, false)
	case name == "match" && len(t) == 3:
		return compilePair(t, true)
	case name == "exists" && len(t) == 2, name == "in_group" && (len(t) == 2 || len(t) == 3), name == "in_group_nested" && len(t) > 1 && len(t) < 5:
		return compileEntry(name, t)
	}
	return nil, fmt.Errorf("there is no query {%s, ...} with %d parts", name, len(t))
}

// compileAll compiles "and", which stops at the first false, or "or", which stops at the first true. A failed subquery counts as false, and
// its error is returned if the result is false: a failure to answer in preference to errUndecided.
func compileAll(term any, and bool) (Query, error) {
	items, isList := term.([]any)
	if !isList {
		return nil, errors.New("and, or want a list of queries")
	}
	var inner []Query
	for _, item := range items {
		q, err := compile(item)
		if err != nil {
			return nil, err
		}
		inner = append(inner, q)
	}
	return func(e *evaluation) (bool, error) {
		var failed error
		for _, q := range inner {
			yes, err := q(e)
			if yes != and {
				return yes, err
			}
			if failed == nil || errors.Is(failed, errUndecided) {
				failed = cmp.Or(err, failed)
			}
		}
		return and, failed
	}, nil
}

// compileFor chooses a query by the value of a variable.
func compileFor(term any) (Query, error) {
	type choice struct {
		variable, value string
		then            Query
	}
	var choices []choice
	items, _ := term.([]any)
	for _, item := range items {
		t, _ := item.(erlang.Tuple)
		if len(t) != 3 {
			return nil, errors.New("for wants a list of {VARIABLE, VALUE, QUERY}")
		}
		variable, _ := t[0].(erlang.Symbol)
		then, err := compile(t[2])
		if err != nil {
			return nil, err
		}
		choices = append(choices, choice{string(variable), fmt.Sprint(t[1]), then})
	}
	return func(e *evaluation) (bool, error) {
		for _, c := range choices {
			value, known := e.args[c.variable]
			if !known {
				return false, fmt.Errorf("the query asks for %s, which is not known here", c.variable)
			}
			if value == c.value {
				return c.then(e)
			}
		}
		return false, errUndecided
	}, nil
}

// compilePair compiles a comparison of two strings, or a match of the first against the second as a pattern.
func compilePair(t erlang.Tuple, match bool) (Query, error) {
	left, err := compileWords(t[1], false)
	if err != nil {
		return nil, err
	}
	right, err := compileWords(t[2], match)
	if err != nil {
		return nil, err
	}
	return func(e *evaluation) (bool, error) {
		texts, err := left(e)
		if err != nil {
			return false, err
		}
		others, err := right(e)
		if err != nil {
			return false, err
		}
		if match {
			return matchAny(texts, others)
		}
		return slices.ContainsFunc(others, func(other string) bool { return slices.Contains(texts, other) }), nil
	}, nil
}

// matchAny reports whether one of the texts matches one of the patterns. If none does and a pattern is invalid or too slow, that is undecided.
func matchAny(texts, patterns []string) (yes bool, undecided error) {
	for _, source := range patterns {
		p, err := pattern.Compile(source)
		if err != nil {
			undecided = errUndecided
			continue
		}
		for _, text := range texts {
			if found, decided := p.Search(text); found {
				return true, nil
			} else if !decided {
				undecided = errUndecided
			}
		}
	}
	return false, undecided
}

// compileWords compiles a term that yields strings. In a pattern the variables are quoted, so that no name can widen it.
func compileWords(term any, isPattern bool) (words, error) {
	t, _ := term.(erlang.Tuple)
	text, isText := term.(string)
	if len(t) == 2 && t[0] == erlang.Symbol("string") {
		text, isText = t[1].(string)
	}
	if isText && hasUnknownVariable(text) {
		return undecidedWords, nil
	}
	if isText {
		quote := verbatim
		if isPattern {
			quote = func(_, value string) string { return regexp.QuoteMeta(value) }
		}
		return func(e *evaluation) ([]string, error) { return []string{e.fill(text, quote)}, nil }, nil
	}
	if len(t) != 3 || t[0] != erlang.Symbol("attribute") {
		return nil, fmt.Errorf("%v is neither a text nor {attribute, DN, NAME}", term)
	}
	dn, isText := t[1].(string)
	name, isName := t[2].(string)
	if !isText || !isName {
		return nil, errors.New("attribute wants a distinguished name and the name of an attribute")
	}
	if hasUnknownVariable(dn) {
		return undecidedWords, nil
	}
	return func(e *evaluation) ([]string, error) {
		entries, err := e.search(e.fillDN(dn), ldap.ScopeBaseObject, "(objectClass=*)", name)
		if len(entries) == 0 {
			return nil, cmp.Or(err, errUndecided) // not an entry without the attribute, which a negation would admit
		}
		return entries[0].GetEqualFoldAttributeValues(name), nil
	}, nil
}

// variables are those that some query has.
var variables = strings.Fields("username user_dn ad_domain ad_user vhost resource name permission routing_key variable_map.vhost variable_map.username")

// hasUnknownVariable reports whether text has a ${NAME} that is never filled in.
func hasUnknownVariable(text string) bool {
	for _, name := range variables {
		text = strings.ReplaceAll(text, "${"+name+"}", "")
	}
	return strings.Contains(text, "${")
}

func undecidedWords(*evaluation) ([]string, error) { return nil, errUndecided }

// compileEntry compiles a query about one entry: whether it exists, or whether the user is a member of it.
func compileEntry(name erlang.Symbol, t erlang.Tuple) (Query, error) {
	dn, isText := t[1].(string)
	attribute, scope := "member", ldap.ScopeWholeSubtree
	if len(t) > 2 {
		attribute, _ = t[2].(string)
	}
	if len(t) > 3 {
		switch t[3] {
		case erlang.Symbol("subtree"):
		case erlang.Symbol("singlelevel"), erlang.Symbol("single_level"), erlang.Symbol("onelevel"), erlang.Symbol("one_level"):
			scope = ldap.ScopeSingleLevel
		default:
			return nil, fmt.Errorf("%s wants subtree or single_level, not %v", name, t[3])
		}
	}
	if !isText || attribute == "" {
		return nil, fmt.Errorf("%s wants a distinguished name, and the name of an attribute if it is not member", name)
	}
	if name == "in_group_nested" {
		return func(e *evaluation) (bool, error) {
			return e.inNested(e.userDN, e.fillDN(dn), attribute, scope, map[string]bool{})
		}, nil
	}
	return func(e *evaluation) (bool, error) {
		filter := "(objectClass=*)"
		if name == "in_group" {
			filter = "(" + attribute + "=" + ldap.EscapeFilter(e.userDN) + ")"
		}
		entries, err := e.search(e.fillDN(dn), ldap.ScopeBaseObject, filter, "objectClass")
		return len(entries) > 0, err
	}, nil
}

// inNested reports whether member belongs to group, directly or through other groups.
func (e *evaluation) inNested(member, group, attribute string, scope int, seen map[string]bool) (bool, error) {
	if seen[strings.ToLower(member)] {
		return false, nil
	}
	seen[strings.ToLower(member)] = true
	entries, err := e.search(e.groups, scope, "("+attribute+"="+ldap.EscapeFilter(member)+")", "dn")
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(entries, func(entry *ldap.Entry) bool { return sameDN(entry.DN, group) }) {
		return true, nil
	}
	for _, entry := range entries {
		if yes, err := e.inNested(entry.DN, group, attribute, scope, seen); yes || err != nil {
			return yes, err
		}
	}
	return false, nil
}

// sameDN reports whether two names are equal but for case, spaces between their parts, and the form of escapes.
func sameDN(a, b string) bool {
	first, errFirst := ldap.ParseDN(a)
	second, errSecond := ldap.ParseDN(b)
	return strings.EqualFold(a, b) || errFirst == nil && errSecond == nil && first.EqualFold(second)
}

// search returns the entries that match a filter; errUndecided if the base does not exist.
func (e *evaluation) search(base string, scope int, filter string, attributes ...string) ([]*ldap.Entry, error) {
	found, err := e.conn.Search(ldap.NewSearchRequest(base, scope, ldap.NeverDerefAliases, 0, 0, false, filter, attributes, nil))
	if ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject) {
		return nil, errUndecided
	}
	if err != nil {
		return nil, err
	}
	return found.Entries, nil
}

// unlessUndecided returns err, or nil for errUndecided.
func unlessUndecided(err error) error {
	if errors.Is(err, errUndecided) {
		return nil
	}
	return err
}

// fill substitutes values for ${NAME}. Unknown names are left as they are.
func (e *evaluation) fill(text string, quote func(name, value string) string) string {
	return variable.ReplaceAllStringFunc(text, func(found string) string {
		name := found[2 : len(found)-1]
		if value, known := e.args[name]; known {
			return quote(name, value)
		}
		return found
	})
}

var variable = regexp.MustCompile(`\$\{[a-z_.]+\}`)

// fillDN is fill for a distinguished name. Values are escaped so that they cannot add components, except user_dn, which is a complete name.
func (e *evaluation) fillDN(text string) string {
	return e.fill(text, func(name, value string) string {
		switch name {
		case "user_dn":
			return value
		case "username":
			return escapeUser(value)
		}
		return ldap.EscapeDN(value)
	})
}

// fillBind is fill for the name that a user binds with. A pattern that is not a distinguished name, such as ${username} or
// ${username}@example.com, is not escaped: the user name may itself be a complete distinguished name.
func (e *evaluation) fillBind(text string) string {
	if strings.Contains(text, "=") {
		return e.fillDN(text)
	}
	return e.fill(text, verbatim)
}

func verbatim(_, value string) string { return value }

// escapeUser escapes a user name but keeps the backslash of a Windows DOMAIN\user, which servers expect verbatim.
func escapeUser(name string) string {
	domain, user, split := splitDomain(name)
	if !split || strings.HasPrefix(ldap.EscapeDN(user), `\`) {
		return ldap.EscapeDN(name)
	}
	return ldap.EscapeDN(domain) + `\` + ldap.EscapeDN(user)
}

func splitDomain(name string) (domain, user string, split bool) {
	domain, user, split = strings.Cut(name, `\`)
	return domain, user, split && domain != "" && user != "" && !strings.Contains(user, `\`)
}
