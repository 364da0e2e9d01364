package settings

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// WriteEffective writes the values in force as a configuration file: every setting that has a value, followed by its source, with secrets masked.
func (v *Values) WriteEffective(w io.Writer) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, value := range v.All() {
		text := value.Shown()
		if text == "" || strings.ContainsAny(text, " \t#") {
			text = "'" + text + "'"
		}
		if _, err := fmt.Fprintf(table, "%s = %s\t# %s\n", value.Key, text, value.Where); err != nil {
			return err
		}
	}
	return table.Flush()
}

// WriteList writes List: for each setting a line with its key, type, default and whether it is reloadable, then its description, flag and variables.
func WriteList(w io.Writer) error {
	for i := range List {
		s := &List[i]
		kind, fallback, reload := s.Kind.String(), s.Default, ""
		if s.Kind == Choice {
			kind = showChoices(s.Choices)
		}
		if s.Secret && fallback != "" {
			fallback = Masked
		}
		if fallback != "" {
			fallback = ", default " + fallback
		}
		if s.Reload {
			reload = ", taken while running"
		}
		names := s.Variables()
		if s.Flag() != "" {
			names = append([]string{"--" + s.Flag()}, names...)
		}
		key := s.Name
		if s.FlagOnly {
			key += " (in no file)"
		}
		lines := append([]string{fmt.Sprintf("%s: %s%s%s", key, kind, fallback, reload)}, wrap(s.Text)...)
		if len(names) > 0 {
			lines = append(lines, wrap(strings.Join(names, " "))...)
		}
		if _, err := fmt.Fprintln(w, strings.Join(lines, "\n    ")); err != nil {
			return err
		}
	}
	return nil
}

// listWidth is how wide a line of the list may be, in characters.
const listWidth = 110

// wrap breaks a text between words.
func wrap(text string) (lines []string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+1+len(word) > listWidth {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	return append(lines, line)
}

// choicesShown is how many choices fit a line. The refusal of a wrong value names all.
const choicesShown = 18

func showChoices(choices []string) string {
	if n := len(choices); n > choicesShown {
		return strings.Join(choices[:choicesShown-1], "|") + "|...|" + choices[n-1]
	}
	return strings.Join(choices, "|")
}
