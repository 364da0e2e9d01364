package pattern

import (
	"regexp"

	"github.com/dlclark/regexp2"
)

// Released reports whether the first release can read a pattern, by asking its two engines. Neither searches anything here.
func Released(text string) bool {
	if _, err := regexp.Compile(text); err == nil {
		return true
	}
	_, err := regexp2.Compile(text, regexp2.None)
	return err == nil
}
