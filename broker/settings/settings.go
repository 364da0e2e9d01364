// Package settings holds Warren's configuration: one list of settings, and their values.
//
//  1. List is that list. A setting has one name, its key in a configuration file. Its flag and variable are derived from the name, so
//     nothing else needs to be kept in step.
//  2. Load reads the defaults, then the files, the environment and the flags; later sources win. An invalid value is an error with its
//     location; an unknown key is a warning with the nearest name.
//  3. Values returns typed values by name, and knows where each came from.
//
// It never acts on a value: that is up to the caller.
package settings

import (
	"slices"
	"strings"
	"sync"
)

// Setting is one entry of List.
type Setting struct {
	// Name is the key in a configuration file: words separated by dots. A word "$name" is a placeholder for any word.
	Name string
	// Kind is the type of the values.
	Kind Kind
	// Default is the default value, as it would be written in a file. "" is none.
	Default string
	// Text is a one-line description.
	Text string
	// Also are additional environment variables: RabbitMQ's names for the setting.
	Also []string
	// Choices are the values of a Choice.
	Choices []string
	// Least and Most bound a Number and Bytes, Most a Ratio too; Most 0 is no bound.
	Least, Most int64
	// Means maps RabbitMQ's spellings of values to the values used here.
	Means map[string]string
	// Reload means that a running broker accepts a new value.
	Reload bool
	// Secret means that the value is never shown.
	Secret bool
	// FlagOnly means that the setting concerns a single start, and cannot be set in a file.
	FlagOnly bool
}

// Open reports whether the name has a placeholder.
func (s *Setting) Open() bool { return strings.Contains(s.Name, "$") }

// Flag returns the setting's command line name without leading dashes; "" if the name has a placeholder.
func (s *Setting) Flag() string {
	if s.Open() {
		return ""
	}
	return dashes.Replace(s.Name)
}

var dashes = strings.NewReplacer(".", "-", "_", "-")

// Variables returns the setting's environment variables, the most specific last.
func (s *Setting) Variables() []string {
	if s.Open() {
		return s.Also
	}
	own := "WARREN_" + strings.ToUpper(strings.ReplaceAll(s.Name, ".", "_"))
	return append(slices.Clone(s.Also), own)
}

// Find returns the setting that a key is for, or nil.
func Find(key string) *Setting {
	known := index()
	if i, ok := known.exact[key]; ok {
		return &List[i]
	}
	words := Split(key)
	for _, i := range known.open {
		if fits(strings.Split(List[i].Name, "."), words) {
			return &List[i]
		}
	}
	return nil
}

// Split returns the words of a key as they are written. A dot behind a backslash is part of its word.
func Split(key string) (words []string) {
	start := 0
	for i := range key {
		if key[i] == '.' && !strings.HasSuffix(key[:i], `\`) {
			words, start = append(words, key[start:i]), i+1
		}
	}
	return append(words, key[start:])
}

// fits reports whether a key's words match those of a name, in which "$name" matches any word.
func fits(name, words []string) bool {
	return slices.EqualFunc(name, words, func(own, word string) bool { return own == word || strings.HasPrefix(own, "$") && word != "" })
}

// finder is an index into List.
type finder struct {
	exact map[string]int
	open  []int
}

var index = sync.OnceValue(func() finder {
	f := finder{exact: make(map[string]int, len(List))}
	for i := range List {
		if List[i].Open() {
			f.open = append(f.open, i)
		} else {
			f.exact[List[i].Name] = i
		}
	}
	return f
})
