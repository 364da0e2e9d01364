package selector

import (
	"regexp"
	"strings"
	"testing"
)

// words returns all strings of up to five of these characters.
func words(characters string) []string {
	all, shorter := []string{""}, []string{""}
	for range 5 {
		var longer []string
		for _, word := range shorter {
			for _, c := range characters {
				longer = append(longer, word+string(c))
			}
		}
		all, shorter = append(all, longer...), longer
	}
	return all
}

func TestLikeAgreesWithARegularExpression(t *testing.T) {
	texts := words("aä")
	for _, written := range words("aä_%") {
		pattern := parseLike([]rune(written), "")
		expression := regexp.MustCompile("^" + strings.NewReplacer("_", ".", "%", ".*").Replace(written) + "$")
		for _, s := range texts {
			if got := pattern.matches([]byte(s)); got != expression.MatchString(s) {
				t.Fatalf("%q like %q is %v", s, written, got)
			}
		}
	}
}
