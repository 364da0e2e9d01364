package settings

import (
	"cmp"
	"regexp"
	"strings"
)

// erlangVariables hold arguments for Erlang. Among them are settings: -APPLICATION NAME VALUE [NAME VALUE ...].
var erlangVariables = []string{"RABBITMQ_SERVER_ERL_ARGS", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "RABBITMQ_SERVER_START_ARGS"}

// The keys and values of a file, where Erlang has other words for them.
var (
	erlangKeys   = map[string]string{"disk_free_limit": "disk_free_limit.absolute", "vm_memory_high_watermark": "vm_memory_high_watermark.relative"}
	erlangValues = map[string]string{"loopback_users []": "none", "consumer_timeout false": "undefined", "load_definitions none": `""`}
)

// erlangScalar matches a number, an atom, a string or a binary.
var erlangScalar = regexp.MustCompile(`^(?:([\w.@]+)|'([^'"\\]*)'|"([^"\\]*)"|<<"([^"\\]*)">>)$`)

// erlangArguments reads the settings among Erlang's arguments. As in RabbitMQ, they override the files.
func (l *loading) erlangArguments() {
	for _, where := range erlangVariables {
		flag, name := "", ""
		for _, word := range erlangWords(l.environ[where]) {
			switch {
			case word[0] == '-' || word[0] == '+':
				flag, name = word, ""
			case name == "":
				name = word
			default:
				if strings.HasPrefix(flag, "-rabbit") && !l.putErlang(flag, name, word, where) {
					l.warn("%s: %s %s has no effect in Warren; write it in rabbitmq.conf, see warren config list", where, flag, name)
				}
				name = ""
			}
		}
	}
}

// erlangWord matches up to the next space outside of double quotes.
var erlangWord = regexp.MustCompile(`(?:"[^"]*"|\S)+`)

// erlangWords splits at the spaces outside of double quotes and brackets.
func erlangWords(text string) (words []string) {
	depth := 0
	for _, word := range erlangWord.FindAllString(text, -1) {
		if depth > 0 {
			words[len(words)-1] += word
		} else {
			words = append(words, word)
		}
		if depth > 0 || !erlangScalar.MatchString(word) {
			depth += strings.Count(word, "[") + strings.Count(word, "{") - strings.Count(word, "]") - strings.Count(word, "}")
		}
	}
	return words
}

// putErlang records a setting, and reports whether it has a key and a valid scalar value. It refuses data_dir, which the first
// release ignored here: an upgraded broker would start empty.
func (l *loading) putErlang(flag, name, term, where string) bool {
	key := cmp.Or(erlangKeys[name], aliases[name], name)
	if flag != "-rabbit" {
		key = strings.TrimPrefix(flag, "-rabbitmq_") + "." + name
	}
	s, parts := Find(key), erlangScalar.FindStringSubmatch(cmp.Or(erlangValues[name+" "+term], term))
	taken := s != nil && !s.FlagOnly && key != "data_dir" && parts != nil && l.put(s, key, cmp.Or(parts[1:]...), where, fromVariable) == nil
	if taken && name == "vm_memory_high_watermark" {
		delete(l.values.set, name+".absolute") // it would win
	}
	return taken
}
