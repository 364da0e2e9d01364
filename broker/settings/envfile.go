package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
)

// envFileVariable names the location of RabbitMQ's environment file.
const envFileVariable = "RABBITMQ_CONF_ENV_FILE"

// rabbitPrefix is the prefix of RabbitMQ's variables; it may be omitted in the environment file.
const rabbitPrefix = "RABBITMQ_"

// envFile reads RabbitMQ's environment file, rabbitmq-env.conf; the real environment takes precedence. RabbitMQ runs it as a shell script.
// Warren reads only assignments and warns about anything else.
func (l *loading) envFile(file string) error {
	if file = cmp.Or(l.environ[envFileVariable], file); file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	switch {
	case errors.Is(err, os.ErrNotExist) && (l.partial || isAbsent(file)): // not an error, as in RabbitMQ
		return nil
	case err != nil:
		return &ParseError{envFileVariable, err.Error()}
	}
	l.values.Files = append(l.values.Files, file)
	used := rabbitVariables()
	said, written := map[string]string{}, map[string]string{}
	lookup := func(name string) (string, bool) {
		if value, ok := written[name]; ok {
			return value, true
		}
		value, ok := l.environ[name]
		return value, ok
	}
	for i, line := range strings.Split(string(plaintext.Of(text)), "\n") {
		where := fmt.Sprintf("%s:%d", file, i+1)
		name, value, ok, err := assignment(line, lookup)
		if err != nil && secretLine.MatchString(line) {
			err = errors.New("a secret on this line cannot be read without a shell; write NAME='value'")
		}
		short := strings.TrimPrefix(name, rabbitPrefix)
		switch {
		case err != nil && (short == "DEFAULT_USER" || short == "DEFAULT_PASS"): // otherwise the first user would be guest, with the default password
			return &ParseError{where, err.Error()}
		case err != nil:
			l.warn("%s: %v", where, err)
			continue
		case !ok:
			continue
		}
		written[name] = value
		name = rabbitPrefix + short
		if !used[name] && (!slices.Contains(erlangVariables, name) || !strings.Contains(value, "-rabbit")) {
			l.warn("%s: %s has no effect in Warren", where, name)
			continue
		}
		if shellSyntax.MatchString(line) {
			l.warn("%s: unlike a shell, Warren takes ~, ; and inner quotes as part of the value of %s", where, name)
		}
		said[name] = value
	}
	for name, value := range said {
		if l.environ[name] == "" {
			l.environ[name] = value
		}
	}
	return nil
}

// shellSyntax matches an unquoted value that a shell would change. Warren keeps it as written, since it may name the data directory.
var shellSyntax = regexp.MustCompile(`^[^=]*=(~|[^'"\s]+['";])`)

// secretLine matches the lines that no message may quote.
var secretLine = regexp.MustCompile(`(?i)PASS|COOKIE|SECRET`)

// rabbitVariables returns those of RabbitMQ's variables that have an effect.
func rabbitVariables() map[string]bool {
	used := map[string]bool{levelsVariable: true}
	for i := range List {
		for _, name := range List[i].Variables() {
			used[name] = strings.HasPrefix(name, rabbitPrefix)
			used[name+"_FILE"] = used[name] && List[i].Secret
		}
	}
	return used
}

// letters are the characters allowed in a variable's name.
const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789"

// assignment parses a line NAME=value as a shell does: with or without export, the value bare or quoted, with variables expanded through
// lookup. ok is false for a line without an assignment.
func assignment(line string, lookup func(string) (string, bool)) (name, value string, ok bool, err error) {
	line = strings.TrimSpace(line)
	line = strings.TrimSpace(strings.TrimPrefix(line, "export "))
	if line == "" || line[0] == '#' {
		return "", "", false, nil
	}
	name, rest, found := strings.Cut(line, "=")
	if !found || name == "" || strings.Trim(name, letters) != "" {
		return "", "", false, fmt.Errorf("%q is no assignment, and there is no shell to run it", line)
	}
	value, rest, err = shellWord(rest, lookup)
	if rest = strings.TrimSpace(rest); err == nil && rest != "" && rest[0] != '#' {
		err = fmt.Errorf("%q stands behind the value of %s", rest, name)
	}
	return name, value, err == nil, err
}

// shellWord parses a value at the start of text.
func shellWord(text string, lookup func(string) (string, bool)) (value, rest string, err error) {
	value = text
	if strings.HasPrefix(text, "'") || strings.HasPrefix(text, `"`) {
		closed := false
		if value, rest, closed = strings.Cut(text[1:], text[:1]); !closed {
			return "", "", errors.New("a quotation mark is not closed")
		}
	} else if end := strings.IndexAny(text, " \t"); end >= 0 {
		value, rest = text[:end], text[end:]
	}
	if !strings.HasPrefix(text, "'") {
		value, err = expand(value, lookup)
	}
	return value, rest, err
}

// variable is $NAME or ${NAME}.
var variable = regexp.MustCompile(`\$(?:([A-Za-z_][A-Za-z0-9_]*)|\{([A-Za-z_][A-Za-z0-9_]*)\})`)

// expand substitutes variables. Any other shell expansion is an error.
func expand(value string, lookup func(string) (string, bool)) (string, error) {
	if strings.ContainsAny(variable.ReplaceAllString(value, ""), "$`\\") {
		return "", fmt.Errorf("%q would have to be worked out by a shell", value)
	}
	absent := ""
	filled := variable.ReplaceAllStringFunc(value, func(found string) string {
		name := strings.Trim(found, "${}")
		text, ok := lookup(name)
		if !ok {
			absent = name
		}
		return text
	})
	if absent != "" {
		return "", fmt.Errorf("%q has the variable %s, which the environment has not", value, absent)
	}
	return filled, nil
}
