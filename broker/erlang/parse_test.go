package erlang

import (
	"reflect"
	"strings"
	"testing"
	"unicode"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]any{
		"ok.":                           Symbol("ok"),
		`'a \'b\''`:                     Symbol("a 'b'"),
		`<<"a\"\\ä">>`:                  `a"\ä`,
		`"a\tb"`:                        "a\tb",
		"5.":                            int64(5),
		"-9223372036854775808":          int64(-1 << 63),
		"2.5.":                          2.5,
		"-1.0E-5":                       -1e-5,
		"{ a ,[1, {}] } % why\n . % so": Tuple{Symbol("a"), []any{int64(1), Tuple(nil)}},
	} {
		if got, err := Parse(text, 100); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %#v, %v; want %#v", text, got, err, want)
		}
	}
}

// TestEscapes: the values are those of Erlang's scanner.
func TestEscapes(t *testing.T) {
	for text, want := range map[string]any{
		`"\b\d\e\f\n\r\s\t\v"`:  "\b\x7f\x1b\f\n\r \t\v",
		`"\0\2C\1011\8"`:        "\x00\x02CA18",
		`"\x41b\x{41}\x{20AC}"`: "AbA€",
		`"\777"`:                "ǿ",
		`<<"\303\xa4">>`:        "ä",
		`<<"\x{20ac}">>`:        "\xac",
		`'\^a\^Z\^@\^?'`:        Symbol("\x01\x1a\x00\x7f"),
		`"\,\ä\\d\\x"`:          `,ä\d\x`,
		"\"\\\n\"":              "\n",
	} {
		if got, err := Parse(text, 1); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{`"\x4"`, `"\xg0"`, `"\x{}"`, `"\x{41"`, `"\x{d800}"`, `"\x{110000}"`, `"\x{100000041}"`, `"\^1"`, `"\`} {
		if got, err := Parse(text, 1); err == nil {
			t.Errorf("%s is read as %q", text, got)
		}
	}
}

func TestParseSaysWhereATermIsWrong(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "at character 1: the term does not end",
		"{a b}":                  "at character 4: a comma or } is missing",
		"[1, X]":                 "at character 5: 'X' begins no",
		"a. b":                   "at character 4: there is more than one term",
		`{"a}`:                   "at character 2: this text does not end",
		`<<"a">`:                 "does not end in >>",
		"[9223372036854775808]":  "at character 2: this number is too large",
		"1.0e999":                "this number is too large",
		strings.Repeat("[", 101): "nested too deep",
	} {
		if _, err := Parse(text, 100); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %q", text, err, want)
		}
	}
}

// FuzzParse parses any text, and reads back what this package writes of it.
func FuzzParse(f *testing.F) {
	f.Add(`{'and',[<<"a\"">>,"b"],-1.5E3} % c`)
	f.Add("a\n\x001\x7f")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Parse(text, 100)
		if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
			return // Parse reads bytes, and these are written as characters
		}
		written := "{" + Atom(text) + "," + quote(text, '"') + "}."
		if got, err := Parse(written, 100); err != nil || !reflect.DeepEqual(got, Tuple{Symbol(text), text}) {
			t.Errorf("%s is read as %#v, %v", written, got, err)
		}
	})
}
