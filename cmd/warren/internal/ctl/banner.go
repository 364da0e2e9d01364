package ctl

import (
	"regexp"
	"strconv"
	"strings"
)

// says is a banner, with the places of fill.
func says(text string) func(*call) string { return func(c *call) string { return c.fill(text) } }

var place = regexp.MustCompile(`\{\w+(:q)?\}`)

// fill puts into a text what it names in braces: {1} is the first argument, {last} the last, {rest} all behind the first, {vhost} the one in
// question; {1:q} stands in quotes. {node} is the name of the node, and {process} too where no broker has to run. If there is no such node the
// text is empty: the command itself will say so.
func (c *call) fill(text string) string {
	var err error
	text = place.ReplaceAllStringFunc(text, func(found string) (value string) {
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

// path makes a path of the API of words between slashes, with the places of fill.
func (c *call) path(words string) string { return api(each(strings.Split(words, "/"), c.fill)...) }
