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

// line is a setting as written in a file.
type line struct {
	key, value string
	number     int
	include    bool // the value names files to read in this place
}

// ParseError is an error at a position in a configuration file, or in a variable or flag.
type ParseError struct {
	Where string // such as rabbitmq.conf:12 or WARREN_LISTEN
	What  string
}

// Error implements error.
func (e *ParseError) Error() string { return e.Where + ": " + e.What }

// parse reads lines "key = value" and "include FILES". A # starts a comment anywhere outside quotes. A value may be quoted with ' or "; in
// three single quotes it may span several lines. No error quotes a value, which may be a secret.
func parse(name string, text []byte) (lines []line, err error) {
	scanner := bufio.NewScanner(bytes.NewReader(plaintext.Of(text)))
	scanner.Buffer(nil, 1<<20)
	for number := 1; scanner.Scan(); number++ {
		content := strings.TrimSpace(scanner.Text())
		if content == "" || content[0] == '#' {
			continue
		}
		where := fmt.Sprintf("%s:%d", name, number)
		if words := strings.Fields(content); words[0] == "include" && len(words) > 1 && words[1][0] != '=' {
			included, ok := includes(strings.TrimSpace(strings.TrimPrefix(content, "include")), number)
			if !ok {
				return nil, &ParseError{where, "include: put one name between quotes, with nothing behind it"}
			}
			lines = append(lines, included...)
			continue
		}
		key, value, found := strings.Cut(content, "=")
		key = strings.TrimSpace(key)
		if !found || key == "" || strings.ContainsAny(key, " \t\"'") {
			return nil, &ParseError{where, "the line is not of the form key = value"}
		}
		if !utf8.ValidString(content) {
			return nil, &ParseError{where, fmt.Sprintf("the line of %q has characters that are no UTF-8: save the file as UTF-8", key)}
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

// includes returns a line for each word behind "include", or one for a name between quotes.
func includes(rest string, number int) (lines []line, ok bool) {
	text, problem := unquote(rest)
	names := strings.Fields(text)
	if len(names) > 0 && (rest[0] == '\'' || rest[0] == '"') {
		names = []string{text}
	}
	for _, name := range names {
		lines = append(lines, line{value: name, number: number, include: true})
	}
	return lines, problem == ""
}

// quotes delimit a multi-line value.
const quotes = "'''"

func unquoteLong(rest string) (text, problem string) {
	text, behind, ended := strings.Cut(rest, quotes)
	behind = strings.TrimSpace(behind)
	switch {
	case !ended:
		return "", "the three quotes do not end"
	case behind != "" && behind[0] != '#':
		return "", "there is text behind the quotes"
	}
	return strings.Trim(text, "\r\n"), ""
}

// unquote strips quotes or a comment from a value.
func unquote(value string) (text, problem string) {
	if value != "" && (value[0] == '\'' || value[0] == '"') {
		text, rest, ended := strings.Cut(value[1:], value[:1])
		if !ended {
			return "", "the quote does not end"
		}
		rest = strings.TrimSpace(rest)
		if rest != "" && rest[0] != '#' {
			return "", "there is text behind the quote; put a value that contains quotes between " + quotes
		}
		return text, ""
	}
	text, _, _ = strings.Cut(value, "#")
	return strings.TrimSpace(text), ""
}

// filesOf returns the files that a path names: the file itself, the matches of a pattern, or the *.conf of a directory, sorted. As in
// RabbitMQ, the suffix .conf may be omitted.
func filesOf(path string) ([]string, error) {
	if isAbsent(path) && !isAbsent(path+".conf") {
		path += ".conf"
	}
	info, err := os.Stat(path)
	switch target, _ := os.Readlink(path); {
	case isPattern(path) && (isAbsent(path) || err != nil && runtime.GOOS == "windows"): // on Windows no file can have such a name
		list, err := glob(path)
		// A directory named *.conf stays an error: it is left by a failed mount of a file.
		return slices.DeleteFunc(list, func(file string) bool { return isDir(file) && filepath.Ext(file) != ".conf" }), err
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

// isAbsent reports whether a path certainly does not exist. That is not certain in an inaccessible directory or below a dangling link.
func isAbsent(path string) bool {
	_, err := os.Lstat(path)
	if parent := filepath.Dir(path); errors.Is(err, os.ErrNotExist) && parent != path {
		return isDir(parent) || isAbsent(parent)
	}
	return errors.Is(err, syscall.ENOTDIR)
}

func isPattern(path string) bool { return strings.ContainsAny(path, "*?[") }

// glob is like filepath.Glob, but an unreadable directory is an error.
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
	for _, dir := range dirs {
		if info, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) || err == nil && !info.IsDir() {
			continue
		}
		found, err := FilesIn(dir, filepath.Base(pattern))
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}

// isCompanion reports whether a name is that of a file which is kept beside another: its attributes by macOS, or a lock by Emacs.
func isCompanion(name string) bool {
	return strings.HasPrefix(name, "._") || strings.HasPrefix(name, ".#")
}

// FilesIn returns the matches of a pattern in a directory, sorted and without companions. dir is taken literally, and an unreadable directory is an error.
func FilesIn(dir, pattern string) (list []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if fits, _ := filepath.Match(pattern, entry.Name()); fits && !isCompanion(entry.Name()) { // the caller supplies a valid pattern
			list = append(list, filepath.Join(dir, entry.Name()))
		}
	}
	return list, err
}
