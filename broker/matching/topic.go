package matching

import (
	"cmp"
	"strings"

	"github.com/benbjohnson/immutable"

	"github.com/warrenmq/warren/protocol"
)

// topic selects the bindings whose pattern matches the words of the routing key: a trie of words, * for one word, # for
// any number of them (spec 3.1.3.3).
type topic struct{ root node }

// node is a trie node. It may have few or very many child words; the map handles both.
type node struct {
	here  list
	words *immutable.Map[string, *node]
	star  *node
	hash  *node
}

// topicHashMax is how many # a pattern may have: each multiplies the paths through the trie.
const topicHashMax = 2

func bindTopic(b *Binding) *protocol.Error {
	if n := countHashes(b.Key); n > topicHashMax {
		return protocol.PreconditionFailed("Topic binding key '%s' uses %d '#' wildcards, at most %d are allowed", b.Key, n, topicHashMax)
	}
	return nil
}

func countHashes(pattern string) int {
	n := 0
	for word := range strings.SplitSeq(pattern, ".") {
		if word == "#" {
			n++
		}
	}
	return n
}

func (x *topic) With(b *Binding) Index {
	return x.changed(b.Key, func(l list) list { return l.with(b) })
}

func (x *topic) Without(b *Binding) Index {
	return x.changed(b.Key, func(l list) list { return l.without(b) })
}

func (x *topic) ByKey() bool { return true }

// changed returns a copy with change applied to the bindings of a pattern.
func (x *topic) changed(pattern string, change func(list) list) Index {
	if n := x.root.changed(pattern, pattern != "", change); n != nil {
		return &topic{*n}
	}
	return &topic{}
}

// changed is topic.changed for the subtree at n; a nil n is an empty node. It returns nil if the result is empty.
func (n *node) changed(pattern string, more bool, change func(list) list) *node {
	next := node{}
	if n != nil {
		next = *n
	}
	switch word, rest, further := strings.Cut(pattern, "."); {
	case !more:
		next.here = change(next.here)
	case word == "*":
		next.star = next.star.changed(rest, further, change)
	case word == "#":
		next.hash = next.hash.changed(rest, further, change)
	default:
		words := cmp.Or(next.words, noWords)
		child, _ := words.Get(word)
		if child = child.changed(rest, further, change); child != nil {
			next.words = words.Set(word, child)
		} else if next.words = words.Delete(word); next.words.Len() == 0 {
			next.words = nil
		}
	}
	if next.here.count == 0 && next.words == nil && next.star == nil && next.hash == nil {
		return nil
	}
	return &next
}

var noWords = immutable.NewMap[string, *node](nil)

func (x *topic) Match(m *Message, visit func(*Target)) {
	x.root.match(m.Key, m.Key != "", visit)
}

// match visits the targets that the words of key select in this subtree. more means that key has a word left, possibly an empty one.
func (n *node) match(key string, more bool, visit func(*Target)) {
	if n.hash != nil {
		n.hash.matchTail(key, more, visit)
	}
	if !more {
		n.here.each(visit)
		return
	}
	word, rest, more := strings.Cut(key, ".")
	if n.words != nil {
		if child, ok := n.words.Get(word); ok {
			child.match(rest, more, visit)
		}
	}
	if n.star != nil {
		n.star.match(rest, more, visit)
	}
}

// matchTail tries every number of words that a # may consume.
func (n *node) matchTail(key string, more bool, visit func(*Target)) {
	if n.words == nil && n.star == nil && n.hash == nil {
		n.here.each(visit) // a trailing # consumes all words
		return
	}
	for {
		n.match(key, more, visit)
		if !more {
			return
		}
		_, key, more = strings.Cut(key, ".")
	}
}
