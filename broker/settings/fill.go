package settings

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
)

// placed is a line with the file it comes from.
type placed struct {
	line
	file string
}

func (p *placed) where() string { return fmt.Sprintf("%s:%d", p.file, p.number) }

// filledMax is the maximum size of an expanded value, in bytes: a few lines could otherwise exhaust the memory.
const filledMax = 1 << 20

// filling expands $(NAME) in file values as RabbitMQ does: to the value of that key, or else of the environment variable NAME. A variable's
// value is not expanded further.
type filling struct {
	said    map[string]string // the last value of each key in the files
	done    map[string]bool   // keys whose value is already expanded
	environ map[string]string
	values  *Values
}

// fill expands a value. open are the keys being expanded, for cycle detection.
func (f *filling) fill(value string, open []string) (string, error) {
	var out strings.Builder
	for {
		before, rest, begun := strings.Cut(value, "$(")
		name, after, ended := strings.Cut(rest, ")")
		if !begun || !ended {
			out.WriteString(value)
			return out.String(), nil
		}
		text, err := f.named(strings.TrimSpace(name), open)
		if err != nil {
			return "", err
		}
		out.WriteString(before + text)
		if out.Len() > filledMax {
			return "", errors.New("is too long with what is filled in")
		}
		value = after
	}
}

func (f *filling) named(name string, open []string) (string, error) {
	if text, said := f.said[name]; said {
		if f.done[name] {
			return text, nil
		}
		if slices.Contains(open, name) {
			return "", fmt.Errorf("has $(%s), which refers to itself", name)
		}
		text, err := f.fill(text, append(open, name))
		if err == nil {
			f.said[name], f.done[name] = text, true
		}
		return text, err
	}
	if text, ok := f.environ[name]; ok {
		return text, nil
	}
	if s := Find(name); s != nil && !s.Open() && f.values.fallback(s) != "" {
		return f.values.fallback(s), nil
	}
	if s := Find(open[0]); s != nil && s.Secret && f.said[open[0]] != "$("+name+")" { // it may be part of a password
		return "", errors.New("has a $(NAME), and the environment has no such variable; set it for the broker, or read the value with $(<FILE)")
	}
	return "", fmt.Errorf("has $(%s), and the environment has no variable %s; set it for the broker", name, name)
}

// contents returns the text of the file named by a value "$(<FILE)", relative to the directory of the configuration file.
func (p *placed) contents() (text string, is bool, err error) {
	name, is := strings.CutPrefix(p.value, "$(<")
	name, ended := strings.CutSuffix(name, ")")
	if !is || !ended {
		return "", false, nil
	}
	name = strings.TrimSpace(name)
	if !filepath.IsAbs(name) {
		name = filepath.Join(filepath.Dir(p.file), name)
	}
	data, err := os.ReadFile(name)
	return strings.TrimRight(string(plaintext.Of(data)), "\r\n"), true, err
}

// take applies the lines of the files.
func (l *loading) take() error {
	lines, err := l.expanded()
	if err == nil {
		lines, err = renameListener(lines)
	}
	for i := 0; err == nil && i < len(lines); i++ {
		err = l.line(&lines[i])
	}
	return err
}

// expanded returns the last line of each key, with its value expanded.
func (l *loading) expanded() (lines []placed, err error) {
	f := filling{map[string]string{}, map[string]bool{}, l.environ, l.values}
	last := map[string]int{}
	for i := range l.lines {
		one := &l.lines[i]
		f.said[one.key], last[one.key] = one.value, i
	}
	unread := map[string]error{}
	for key, i := range last { // first, so that earlier lines can refer to them
		if text, is, err := l.lines[i].contents(); is && err == nil {
			f.said[key], f.done[key] = text, true
		} else {
			unread[key] = err
		}
	}
	for i, one := range l.lines {
		if last[one.key] != i {
			continue
		}
		if err = unread[one.key]; err == nil {
			one.value, err = f.named(one.key, nil)
		}
		if err == nil {
			lines = append(lines, one)
		} else if !l.partial {
			return nil, &ParseError{one.where(), one.key + ": " + err.Error()}
		}
	}
	return lines, nil
}

// expandWholeValue expands a variable or flag whose entire value is "$(NAME)", which a shell or a cluster's scheduler has failed to expand.
// Any other value may be a password and is left alone.
func (l *loading) expandWholeValue(value string) (string, error) {
	name, is := strings.CutPrefix(value, "$(")
	name, ended := strings.CutSuffix(name, ")")
	if !is || !ended || name == "" || strings.Trim(name, letters) != "" {
		return value, nil
	}
	text, ok := l.environ[name]
	if !ok || text == value {
		return "", fmt.Errorf("is %s, and the environment has no variable %s; set it for the broker", value, name)
	}
	return text, nil
}
