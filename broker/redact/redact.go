// Package redact removes secrets from text that is to be shown or logged.
package redact

import (
	"regexp"
	"strings"
)

// credentials matches the user and password after a URL's scheme. It also matches URLs that do not parse, since those end up in error messages.
var credentials = regexp.MustCompile(`^([^/?#:\s]*):\S*@`)

// URLs masks the passwords of the URLs in a text.
func URLs(text string) string {
	list := strings.SplitAfter(text, "://")
	for i := 1; i < len(list); i++ {
		list[i] = credentials.ReplaceAllString(list[i], "$1:***@")
	}
	return strings.Join(list, "")
}
