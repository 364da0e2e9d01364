package ctl

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// rabbitmqadmin v2 has its own grammar: global options come first, then an object and a verb in either order, and --key value replaces v1's
// key=value. Both grammars are accepted.

var adminVerbs = []string{"declare", "delete", "list", "show", "close", "purge", "publish", "get", "export", "import"}

// v2Aliases maps two-word v2 commands to the equivalent commands of the other tools. <name> stands for the value of an option.
var v2Aliases = map[string]string{
	"health_check local_alarms": "check_local_alarms", "health_check cluster_wide_alarms": "check_alarms", "health_check node_is_quorum_critical": "check_if_node_is_quorum_critical",
	"health_check deprecated_features_in_use": "check_if_any_deprecated_features_are_used", "health_check port_listener": "check_port_listener <port>",
	"health_check protocol_listener": "check_protocol_listener <protocol>",
	"feature_flags list":             "list_feature_flags name state stability", "feature_flags enable": "enable_feature_flag <name>", "feature_flags enable_all": "enable_feature_flag all",
	"list feature_flags": "list_feature_flags name state stability", "list deprecated_features": "list_deprecated_features", "list deprecated_features_in_use": "check_if_any_deprecated_features_are_used",
	"deprecated_features list": "list_deprecated_features", "deprecated_features list_used": "check_if_any_deprecated_features_are_used",
	"rebalance queues": "rebalance all", "queues rebalance": "rebalance all", "auth_attempts stats": "list_node_auth_attempt_stats", "passwords salt_and_hash": "hash_password <password>",
	"vhosts enable_deletion_protection": "enable_vhost_deletion_protection <name>", "vhosts disable_deletion_protection": "disable_vhost_deletion_protection <name>",
	"connections close_of_user": "close_all_user_connections <username> closed",
	"close user_connections":    "close_all_user_connections <username> closed", "plugins list_all": "list", "plugins list_on_node": "list",
	"global_parameters list": "list_global_parameters", "global_parameters set": "set_global_parameter <name> <value>", "global_parameters clear": "clear_global_parameter <name>",
	"parameters set": "set_parameter <component> <name> <value>", "parameters clear": "clear_parameter <component> <name>",
	"policies list_matching_object": "list_policies_that_match <name>", "show memory_breakdown_in_bytes": "memory_breakdown", "show memory_breakdown_in_percent": "memory_breakdown",
	"nodes memory_breakdown_in_bytes": "memory_breakdown", "nodes memory_breakdown_in_percent": "memory_breakdown",
}

// v2Commands maps v2 commands to those that are closest to v1's, where the two differ.
var v2Commands = map[string][2]string{
	"definitions export_from_vhost": {"definitions", "export"}, "definitions import_into_vhost": {"definitions", "import"},
	"users permissions": {"permissions", "list"}, "users limits": {"user_limits", "list"},
}

// In v1 a vhost in the config file narrows export and import to that vhost; in v2 the command decides. toV1 marks the verb accordingly.
const (
	ofCluster = " cluster"
	ofVHost   = " vhost"
)

// asCommand translates a v2 command line to one of the other tools. It returns nil if there is no equivalent.
func asCommand(args []string) []string {
	if len(args) < 2 || v2Aliases[args[0]+" "+args[1]] == "" {
		return nil
	}
	said := map[string]string{}
	given, _ := pairs("", args[2:]) // adminOptions has left none without a value
	for _, pair := range given {
		key, value, _ := strings.Cut(pair, "=")
		said[key] = value
	}
	line := strings.Fields(v2Aliases[args[0]+" "+args[1]])
	for i, word := range line {
		if name, is := strings.CutPrefix(word, "<"); is {
			line[i] = said[strings.TrimSuffix(name, ">")]
		}
	}
	return line
}

// brokerOptions are the global options that select the broker, by their canonical names.
var brokerOptions = []string{"host", "port", "base-uri", "config", "node", "path-prefix", "username", "password", "ssl"}

// withNode are the commands of v2Aliases that have an option --node of their own.
var withNode = regexp.MustCompile(`memory_breakdown|list_on_node|auth_attempts`)

// checkMisplaced rejects an option that selects the broker but follows the command, which would otherwise run against the default broker.
// command is a key of v2Aliases, or "".
func (a *admin) checkMisplaced(command string) error {
	for _, key := range sorted(a.values) {
		long := "--" + strings.ReplaceAll(key, "_", "-")
		option := cmp.Or(adminFlags[long], adminFlags["-"+key], adminSwitches[long])
		own := strings.Contains(v2Aliases[command], "<"+key+">") || key == "node" && withNode.MatchString(command)
		if slices.Contains(brokerOptions, option) && !own {
			return usage("Argument %q not recognised: options that select the broker go before the command", key)
		}
	}
	return nil
}

// checkAlias rejects the arguments that a command of v2Aliases must not ignore.
func (a *admin) checkAlias(command string) error {
	alias := v2Aliases[command]
	if err := a.checkMisplaced(command); err != nil || !destructive.MatchString(alias) {
		return err
	}
	keys := each(argument.FindAllString(alias, -1), func(word string) string { return strings.Trim(word, "<>") })
	return cmp.Or(a.only(append(keys, "idempotently")...), a.checkWords())
}

// command runs a command of the other tools.
func (a *admin) command(line []string) error {
	c := &call{Invocation: a.Invocation, args: line[1:], cmd: find(ownTool, line[0]), client: a.client}
	c.options = options{quiet: true, vhost: a.vhost, formatter: map[string]string{"table": "pretty_table", "raw_json": "json", "pretty_json": "json"}[a.format], more: map[string]string{"implicitly-enabled": "true", "minimal": "true"}}
	if problem := c.cmd.check(c); problem != "" {
		return usage("%s", problem)
	}
	if err := c.cmd.perform(c); !errors.Is(err, errNoParameter) || a.values["idempotently"] != "true" {
		return err
	}
	return nil
}

// v1Keys maps v2 option names to v1 keys, where the two differ.
var v1Keys = map[string]string{
	"ack-mode": "ackmode", "apply-to": "apply-to", "k": "routing_key", "e": "exchange", "m": "payload", "p": "properties", "q": "queue", "c": "count", "a": "ackmode", "n": "name",
}

// v2Defaults are v2's default values, where v1 has another default or none.
var v2Defaults = map[string][]string{
	"publish": {"routing_key=", "payload=test"}, "get": {"ackmode=ack_requeue_false"}, "declare user": {"tags="}, "declare stream": {"queue_type=stream"},
}

// toV1 translates a v2 command line to the v1 grammar. A v1 command line is returned unchanged.
func toV1(args []string) ([]string, error) {
	at := adminCommand(args)
	if len(args) < at+2 {
		return args, nil
	}
	verb, noun, options := args[at], args[at+1], args[at+2:]
	if v2Aliases[verb+" "+noun] != "" { // handled by admin.run
		given, err := pairs("", options)
		return slices.Concat(args[:at], []string{verb, noun}, given), err
	}
	if does, is := map[string]string{"bind": "declare", "unbind": "delete"}[noun]; is && verb == "exchanges" {
		verb, noun = "bindings", does
	}
	scope := ofCluster
	if closest, is := v2Commands[verb+" "+noun]; is {
		verb, noun, scope = closest[0], closest[1], ofVHost
	}
	swapped := !slices.Contains(adminVerbs, verb) && slices.Contains(adminVerbs, noun)
	if swapped {
		verb, noun = noun, verb
	}
	alone := slices.Contains([]string{"message", "messages", "definitions"}, noun)
	if !swapped && !alone && !slices.ContainsFunc(options, isV2Option) {
		return args, nil
	}
	command := []string{verb}
	if noun == "definitions" && (verb == "export" || verb == "import") {
		command[0] += scope
	}
	if verb != "list" && verb != "show" {
		noun = singular(noun)
	}
	if noun == "definition" && !slices.ContainsFunc(options, func(o string) bool { return strings.HasPrefix(o, "--file") }) {
		options = append(options, "--file=-")
	}
	defaults := v2Defaults[verb+" "+noun]
	if alone {
		defaults = v2Defaults[verb]
	} else {
		command = append(command, strings.Replace(noun, "stream", "queue", 1))
	}
	given, err := pairs(noun, options)
	return slices.Concat(args[:at], command, defaults, given), err
}

// withUsername spells out --user, which v1 takes for --username. After the command it is an option of v2, unless the line is v1's: it has
// key=value arguments or a password, and no other option of v2.
func withUsername(args []string) []string {
	spelled := each(args, func(text string) string {
		if name, _, _ := strings.Cut(text, "="); name == "--user" {
			return "--username" + text[len(name):]
		}
		return text
	})
	at := min(adminCommand(spelled), len(args))
	flags, rest, _ := adminOptions(spelled[at:])
	if slices.ContainsFunc(spelled[at:], isV2Option) || flags["password"] == "" && !slices.ContainsFunc(rest, func(text string) bool { return strings.Contains(text, "=") }) {
		copy(spelled[at:], args[at:])
	}
	return spelled
}

// adminCommand returns the index at which the command begins, after the global options.
func adminCommand(args []string) int {
	at := 0
	for at < len(args) && strings.HasPrefix(args[at], "-") {
		if adminFlags[args[at]] != "" {
			at++
		}
		at++
	}
	return at
}

// isV2Option reports whether text is a long option that v1 does not have.
func isV2Option(text string) bool {
	name, _, _ := strings.Cut(text, "=")
	return strings.HasPrefix(text, "--") && adminFlags[name] == "" && adminSwitches[name] == ""
}

func singular(noun string) string {
	if stem, many := strings.CutSuffix(noun, "ies"); many {
		return stem + "y"
	}
	return strings.TrimSuffix(noun, "s")
}

// anywhere are the global options that may also follow the command.
var anywhere = []string{"help", "vhost", "quiet", "non-interactive", "table-style"}

// attachedVHost matches -Vname.
var attachedVHost = regexp.MustCompile(`^-V[^=]`)

// v2Switches are the options that need no value.
var v2Switches = strings.Fields("idempotently stdin stdout durable auto_delete internal tracing")

// valueOf takes an option's value from the words that follow it. A missing one is typically an unset shell variable.
func valueOf(name string, words []string) (value string, rest []string, err error) {
	isGlobal := v1Keys[name] == "" && adminSwitches["--"+name]+adminSwitches["-"+name] != ""
	isSwitch := isGlobal || slices.Contains(v2Switches, strings.ReplaceAll(name, "-", "_"))
	switch {
	case len(words) > 0 && !strings.HasPrefix(words[0], "--") && (isTruth(words[0]) || !isSwitch):
		return words[0], words[1:], nil
	case isSwitch:
		return "true", words, nil
	}
	return "", nil, usage("option --%s is unknown, or wants a value", name)
}

// pairs converts options to key=value pairs.
func pairs(noun string, options []string) (list []string, err error) {
	for len(options) > 0 {
		text := options[0]
		options = options[1:]
		if !strings.HasPrefix(text, "-") || slices.Contains(anywhere, adminSwitches[text]) || attachedVHost.MatchString(text) {
			list = append(list, text)
			continue
		}
		name, value, assigned := strings.Cut(strings.TrimLeft(text, "-"), "=")
		if !assigned {
			if value, options, err = valueOf(name, options); err != nil {
				return nil, err
			}
		}
		key := cmp.Or(v1Keys[name], strings.ReplaceAll(name, "-", "_"))
		switch {
		case key == "file":
			list = append(list, value)
			continue
		case slices.Contains(anywhere, adminFlags["--"+name]), name == "V":
			list = append(list, "--"+cmp.Or(adminFlags["--"+name], "vhost")+"="+value)
			continue
		case key == "type" && noun == "queue":
			key = "queue_type"
		case key == "username" && (noun == "permission" || noun == "user_limit"):
			key = "user"
		}
		list = append(list, key+"="+value)
	}
	return list, nil
}
