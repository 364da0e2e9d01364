package settings

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/plaintext"
)

// line is a setting as a file has it.
type line struct {
	key, value string
	number     int
	include    bool // the value names files to read in this place
}

// ParseError says what is wrong with a place of a configuration file, a variable or a flag.
type ParseError struct {
	Where string // such as rabbitmq.conf:12 or WARREN_LISTEN
	What  string
}

// Error implements error.
func (e *ParseError) Error() string { return e.Where + ": " + e.What }

// parse reads lines "key = value", and "include FILES". A # begins a comment wherever it stands. A value may stand between quotes, '
// or ", and then is what is between them; between three of them it may have several lines.
func parse(name string, text []byte) (lines []line, err error) {
	scanner := bufio.NewScanner(bytes.NewReader(plaintext.Of(text)))
	scanner.Buffer(nil, 1<<20)
	for number := 1; scanner.Scan(); number++ {
		content := strings.TrimSpace(scanner.Text())
		if content == "" || content[0] == '#' {
			continue
		}
		if words := strings.Fields(content); words[0] == "include" && len(words) > 1 && words[1][0] != '=' {
			files, _, _ := strings.Cut(words[1], "#")
			lines = append(lines, line{value: files, number: number, include: true})
			continue
		}
		where := fmt.Sprintf("%s:%d", name, number)
		key, value, found := strings.Cut(content, "=")
		key = strings.TrimSpace(key)
		if !utf8.ValidString(content) { // the value may be a secret
			return nil, &ParseError{where, fmt.Sprintf("the line of %q has characters that are no UTF-8: save the file as UTF-8", key)}
		}
		if !found || key == "" || strings.ContainsAny(key, " \t\"'") {
			return nil, &ParseError{where, fmt.Sprintf("%q is not of the form key = value", content)}
		}
		one, problem := line{key: key, number: number}, ""
		if rest, long := strings.CutPrefix(strings.TrimSpace(value), quotes); long {
			for !strings.Contains(rest, quotes) && scanner.Scan() {
				rest += "\n" + scanner.Text()
				number++
			}
			one.value, problem = unquoteLong(rest)
		} else {
			one.value, problem = unquote(strings.TrimSpace(value))
		}
		if problem != "" {
			return nil, &ParseError{where, key + ": " + problem}
		}
		lines = append(lines, one)
	}
	if err := scanner.Err(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return lines, nil
}

// quotes stand around a value of several lines.
const quotes = "'''"

func unquoteLong(rest string) (text, problem string) {
	text, behind, ended := strings.Cut(rest, quotes)
	behind = strings.TrimSpace(behind)
	switch {
	case !ended:
		return "", "the three quotes do not end"
	case behind != "" && behind[0] != '#':
		return "", fmt.Sprintf("there is %q behind the quotes", behind)
	}
	return strings.Trim(text, "\r\n"), ""
}

// unquote takes quotes or a comment off a value.
func unquote(value string) (text, problem string) {
	if value != "" && (value[0] == '\'' || value[0] == '"') {
		text, rest, ended := strings.Cut(value[1:], value[:1])
		if !ended {
			return "", "the quote does not end"
		}
		rest = strings.TrimSpace(rest)
		if rest != "" && rest[0] != '#' {
			return "", fmt.Sprintf("there is %q behind the quote", rest)
		}
		return text, ""
	}
	text, _, _ = strings.Cut(value, "#")
	return strings.TrimSpace(text), ""
}

// filesOf returns the files that a path names: itself, what a pattern matches, or the *.conf of a directory, sorted. With or
// without .conf at its end, as RabbitMQ takes it.
func filesOf(path string) ([]string, error) {
	if isAbsent(path) && !isAbsent(path+".conf") {
		path += ".conf"
	}
	info, err := os.Stat(path)
	switch target, _ := os.Readlink(path); {
	case isPattern(path) && (isAbsent(path) || err != nil && runtime.GOOS == "windows"): // there no file can have such a name
		return glob(path)
	case err != nil && target != "":
		return nil, fmt.Errorf("%w (it is a link to %s)", err, target)
	case err != nil:
		return nil, err
	case info.IsDir():
		return FilesIn(path, "*.conf")
	case strings.HasSuffix(path, ".config"):
		return nil, fmt.Errorf("%s: a configuration in Erlang's form is not read; write it as rabbitmq.conf, with lines key = value", path)
	}
	return []string{path}, nil
}

// isAbsent reports whether there is surely nothing by a name. In a directory that is closed, or behind a link that leads nowhere, there may be.
func isAbsent(path string) bool {
	_, err := os.Lstat(path)
	if parent := filepath.Dir(path); errors.Is(err, os.ErrNotExist) && parent != path {
		return isDir(parent) || isAbsent(parent)
	}
	return errors.Is(err, syscall.ENOTDIR)
}

func isPattern(path string) bool { return strings.ContainsAny(path, "*?[") }

// glob is filepath.Glob for which a directory that cannot be read is an error.
func glob(pattern string) (list []string, err error) {
	if _, err := filepath.Match(pattern, ""); err != nil || !isPattern(pattern) && isAbsent(pattern) {
		return nil, err
	}
	if !isPattern(pattern) {
		_, err := os.Stat(pattern)
		return []string{pattern}, err
	}
	dirs, err := glob(filepath.Dir(pattern))
	if err != nil {
		return nil, err
	}
	for _, dir := range slices.DeleteFunc(dirs, func(dir string) bool { return !isDir(dir) }) {
		found, err := FilesIn(dir, filepath.Base(pattern))
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}

// FilesIn returns what a pattern matches in a directory, sorted. The name of the directory is no pattern, and one that cannot be read is an error.
func FilesIn(dir, pattern string) (list []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if fits, _ := filepath.Match(pattern, entry.Name()); fits { // the pattern is the caller's own
			list = append(list, filepath.Join(dir, entry.Name()))
		}
	}
	return list, err
}
