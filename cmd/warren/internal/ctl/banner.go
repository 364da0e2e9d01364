package ctl

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/redact"
)

// bannerOf returns a banner whose placeholders are expanded by fill.
func bannerOf(text string) func(*call) string {
	return func(c *call) string { return redact.URLs(c.fill(text)) }
}

var placeholder = regexp.MustCompile(`\{\w+(:q)?\}`)

// fill expands the placeholders in a text: {1} is the first argument, {last} the last, {rest} all after the first, {vhost} the selected
// vhost; {1:q} is quoted. {node} is the node's name, and so is {process}, which needs no running broker. If the node cannot be reached,
// fill returns "": the command itself reports the error.
func (c *call) fill(text string) string {
	var err error
	text = placeholder.ReplaceAllStringFunc(text, func(found string) (value string) {
		name, quoted := strings.CutSuffix(strings.Trim(found, "{}"), ":q")
		switch name {
		case "node":
			value, err = c.node()
		case "process":
			value, _, err = c.process()
		case "vhost":
			value = c.host()
		case "last":
			value = c.args[len(c.args)-1]
		case "rest":
			value = strings.Join(c.args[1:], ", ")
		default:
			value = c.args[name[0]-'1']
		}
		if quoted {
			return strconv.Quote(value)
		}
		return value
	})
	if err != nil {
		return ""
	}
	return text
}

// path builds an API path from slash-separated segments, whose placeholders are expanded by fill.
func (c *call) path(words string) string { return api(each(strings.Split(words, "/"), c.fill)...) }
