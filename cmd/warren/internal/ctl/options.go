package ctl

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// options are a command's options, which may come before, between or after its arguments.
type options struct {
	node, vhost, formatter string
	timeout                float64 // seconds; 0: none was given
	quiet                  bool
	more                   map[string]string // all that were given, by their long names
}

// selecting are the options that select what a command acts on. An empty one is probably an unset variable in a script, and must not
// mean everything, or the default.
var selecting = []string{"vhost", "to-vhost", "node", "url", "data-dir", "match", "limit", "queue-pattern", "vhost-pattern", "file", "zone", "certificate"}

// switches are the options without a value, values those with one. Both map every name of an option to its long name.
var (
	switches = map[string]string{
		"q": "quiet", "quiet": "quiet", "s": "silent", "silent": "silent", "l": "longnames", "longnames": "longnames", "help": "help", "h": "help",
		"no-table-headers": "no-table-headers", "online": "online", "offline": "offline", "local": "local", "global": "global",
		"pre-hashed-password": "pre-hashed-password", "if-empty": "if-empty", "e": "if-empty", "if-unused": "if-unused", "u": "if-unused",
		"minimal": "minimal", "m": "minimal", "E": "enabled", "enabled": "enabled", "v": "verbose", "verbose": "verbose", "all": "all",
		"skip-if-unchanged": "skip-if-unchanged", "silent-wait": "silent-wait", "dry-run": "dry-run", "no-space-check": "no-space-check", "wait": "wait",
		"implicitly-enabled": "implicitly-enabled", "force": "force", "table-headers": "table-headers",
		"across-all-vhosts": "across-all-vhosts", "no-wait": "no-wait", "home": "home", "encrypted": "encrypted", "by-source": "by-source", "tracking": "tracking",
		"idempotent": "idempotent", "opt-in": "opt-in", "o": "opt-in", "experimental": "opt-in", "used": "used", "protected-from-deletion": "protected-from-deletion",
		"?": "help", "pad-to-header": "pad-to-header", "print-stacktrace": "print-stacktrace", "details": "details",
		"watch": "watch", "errors-only": "errors-only", "disc": "disc", "ram": "ram", "proxy-protocol": "proxy-protocol", "ipv6": "ipv6",
	}
	values = map[string]string{
		"n": "node", "node": "node", "p": "vhost", "vhost": "vhost", "t": "timeout", "timeout": "timeout", "formatter": "formatter",
		"object-type": "object-type", "N": "number", "number": "number", "count": "count", "offset": "offset", "match": "match", "since": "since", "exchange": "exchange", "routing-key": "routing-key", "to-vhost": "to-vhost", "queue-timeout": "queue-timeout",
		"url": "url", "priority": "priority", "apply-to": "apply-to", "user": "user", "description": "description", "tags": "tags",
		"default-queue-type": "default-queue-type", "format": "format", "per-connection-delay": "per-connection-delay", "limit": "limit",
		"script-name": "script-name", "erlang-cookie": "erlang-cookie", "hashing-algorithm": "hashing-algorithm", "unit": "unit",
		"P": "pid", "pid": "pid", "a": "address", "address": "address", "address-family": "address-family", "within": "within", "vhost-pattern": "vhost-pattern", "queue-pattern": "queue-pattern",
		"from": "from", "to": "to", "group-by": "group-by", "d": "duration", "duration": "duration", "pattern": "pattern",
		"file": "file", "reload": "reload", "zone": "zone", "certificate": "certificate", "interface": "interface", "peers": "peers",
		"preferred-leader-node": "preferred-leader-node", "membership": "membership", "cipher": "cipher", "hash": "hash", "iterations": "iterations",
		"enabled-plugins-file": "enabled-plugins-file", "plugins-dir": "plugins-dir", "rabbitmq-home": "rabbitmq-home",
	}
)

// ownLetters are the options of one letter that mean something else behind a certain command.
var ownLetters = map[[2]string]string{
	{"add_vhost", "d"}: "description", {"update_vhost_metadata", "d"}: "description", {"enable_feature_flag", "e"}: "opt-in",
	{"list", "e"}: "implicitly-enabled", {"log_location", "a"}: "all", {"resolve_hostname", "a"}: "address-family",
}

// parse separates the options, at any position, from the arguments. Everything after "--" is an argument.
func parse(args []string) (o options, rest []string, err error) {
	o = options{more: map[string]string{}}
	var invalid []string
	for len(args) > 0 {
		text := args[0]
		args = args[1:]
		if text == "--" {
			rest = append(rest, args...)
			break
		}
		if len(text) < 2 || text[0] != '-' || isNumber(text) {
			rest = append(rest, text)
			continue
		}
		name, value, assigned := strings.Cut(strings.TrimLeft(text, "-"), "=")
		if len(rest) > 0 {
			name = cmp.Or(ownLetters[[2]string{rest[0], name}], name)
		}
		if name == "protected-from-deletion" && !assigned && len(args) > 0 && isTruth(args[0]) { // as the first release takes it
			value, assigned, args = args[0], true, args[1:]
		}
		switch {
		case (!assigned || isTruth(value)) && o.setSwitch(name, value != "false"):
		case strings.Trim(text[1:], "qsl") == "": // the letters that all commands have may be written together
			for _, letter := range name {
				o.setSwitch(string(letter), true)
			}
		case values[name] == "":
			invalid = append(invalid, text)
		case !assigned && len(args) == 0:
			return o, nil, fmt.Errorf("option %s wants a value", text)
		default:
			if !assigned {
				value, args = args[0], args[1:]
			}
			if problem := o.setValue(values[name], value); problem != "" {
				return o, rest, fmt.Errorf("option %s %s", text, problem)
			}
		}
	}
	if len(invalid) > 0 {
		return o, rest, fmt.Errorf("Invalid options for this command:\n%s", strings.Join(invalid, ", ")) //nolint:staticcheck // RabbitMQ's words
	}
	err = o.interpret()
	return o, rest, err
}

// setValue sets an option, or returns why it cannot.
func (o *options) setValue(name, value string) (problem string) {
	switch {
	case value == "" && slices.Contains(selecting, name):
		return "must not be empty"
	case name == "match" && o.more[name] != "": // the last alone would select more than both
		return `is given twice: join the conditions with "and"`
	}
	o.more[name] = value
	return ""
}

func isTruth(text string) bool { return text == "true" || text == "false" }

// setSwitch sets a switch, and its opposite, whose name begins with "no-". It returns false if there is neither.
func (o *options) setSwitch(name string, on bool) bool {
	opposite, negated := strings.CutPrefix(name, "no-")
	if !negated {
		opposite = "no-" + name
	}
	for long, value := range map[string]bool{switches[name]: on, switches[opposite]: !on} {
		if long != "" {
			o.more[long] = strconv.FormatBool(value)
		}
	}
	return switches[name] != "" || switches[opposite] != ""
}

func isNumber(text string) bool {
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}

// formatters are the names that --formatter takes.
var formatters = []string{"table", "json", "csv", "pretty_table", "json_stream", "erlang", "string", "report"}

// timeoutMax is the longest timeout of a command: thirty years, in seconds.
const timeoutMax = 1e9

// readTimeout reads a number of seconds.
func readTimeout(text string) (float64, error) {
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || !(seconds >= 0 && seconds <= timeoutMax) { // also rejects NaN
		return 0, fmt.Errorf("the timeout %q is no number of seconds", text)
	}
	return seconds, nil
}

// interpret fills the fields from the given options, and rejects invalid values.
func (o *options) interpret() (err error) {
	o.node, o.vhost, o.formatter = o.more["node"], o.more["vhost"], strings.ToLower(o.more["formatter"])
	o.quiet = o.has("silent") || o.has("quiet")
	if text, given := o.more["timeout"]; text == "infinity" {
		o.timeout = timeoutMax
	} else if given {
		if o.timeout, err = readTimeout(text); err != nil {
			return err
		}
	}
	if text, given := o.more["priority"]; given {
		priority, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("Invalid options for this command:\n--priority : %s", text) //nolint:staticcheck // RabbitMQ's words
		}
		o.more["priority"] = strconv.Itoa(priority) // JSON has neither 05 nor +5
	}
	if o.formatter != "" && !slices.Contains(formatters, o.formatter) {
		return fmt.Errorf("the formatter %q is unknown, there are %s", o.formatter, strings.Join(formatters, ", "))
	}
	return nil
}

// machine reports whether the output format is meant for programs.
func (o *options) machine() bool {
	return o.formatter == "json" || o.formatter == "csv" || o.formatter == "json_stream"
}

// has reports whether a switch was given.
func (o *options) has(name string) bool { return o.more[name] == "true" }

// number returns the value of a numeric option, or 0 if it was not given.
func (o *options) number(name string) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(o.more[name], "0"), 10, 31)
	if err != nil {
		return 0, fail(exitUsage, "--%s %s: that is no number", name, o.more[name])
	}
	return int(n), nil
}

// host returns the selected vhost.
func (o *options) host() string { return cmp.Or(o.vhost, "/") }

// duration returns the value of --duration, or 0 if there is none.
func (o *options) duration() (time.Duration, error) {
	text := o.more["duration"]
	if text == "" {
		return 0, nil
	}
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || !(seconds > 0 && seconds <= timeoutMax) {
		return 0, fail(exitUsage, "--duration %s: that is no number of seconds", text)
	}
	return duration(seconds), nil
}
