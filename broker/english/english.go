// Package english formats counts in the program's messages.
package english

import "fmt"

// Count returns a number with the words that agree with it: "1 node", "2 nodes". The plural is the singular with an s, unless it is
// given: Count(n, "entry is", "entries are").
func Count[N ~int | ~int64 | ~uint64](n N, singular string, plural ...string) string {
	switch {
	case n == 1:
		return "1 " + singular
	case len(plural) > 0:
		return fmt.Sprintf("%d %s", n, plural[0])
	}
	return fmt.Sprintf("%d %ss", n, singular)
}
