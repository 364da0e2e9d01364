// Package redact removes secrets from text that is to be shown or logged.
package redact

import "regexp"

// credentials matches the user and password in a URL. It also matches URLs that do not parse, since those end up in error messages.
var credentials = regexp.MustCompile(`(://[^/?#@:\s]*):\S*@`)

// URLs masks the passwords of the URLs in a text.
func URLs(text string) string { return credentials.ReplaceAllString(text, "$1:***@") }
