package pattern

import (
	"regexp"

	"github.com/dlclark/regexp2"
)

// Released reports whether the first release can compile a pattern, by trying its two engines. Neither is used for matching here.
func Released(text string) bool {
	if _, err := regexp.Compile(text); err == nil {
		return true
	}
	_, err := regexp2.Compile(text, regexp2.None)
	return err == nil
}
