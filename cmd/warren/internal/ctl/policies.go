package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

const policiesGroup, parametersGroup = "Policies", "Parameters"

var policyCommands = []*command{
	{name: "set_policy", group: policiesGroup, args: "[--vhost <vhost>] [--priority <priority>] [--apply-to <apply-to>] <name> <pattern> <definition>",
		least: 3, most: 3, help: "Sets or updates a policy", banner: policyBanner("policy"),
		run: func(c *call) (output, error) { return output{}, c.setPolicy("policies") }},
	{name: "set_operator_policy", group: policiesGroup, args: "[--vhost <vhost>] [--priority <priority>] [--apply-to <apply-to>] <name> <pattern> <definition>",
		least: 3, most: 3, help: "Sets an operator policy that overrides a subset of arguments in user policies", banner: policyBanner("operator policy override"),
		run: func(c *call) (output, error) { return output{}, c.setPolicy("operator-policies") }},
	{name: "clear_policy", group: policiesGroup, args: "[--vhost <vhost>] <name>", least: 1, most: 1, help: "Clears (removes) a policy",
		banner: bannerOf("Clearing policy {1:q} on vhost {vhost:q} ..."),
		run:    clearParameter("policies/{vhost}/{1}")},
	{name: "clear_operator_policy", group: policiesGroup, args: "[--vhost <vhost>] <name>", least: 1, most: 1, help: "Clears an operator policy",
		banner: bannerOf("Clearing operator policy {1:q} on vhost {vhost:q} ..."),
		run:    clearParameter("operator-policies/{vhost}/{1}")},
	{name: "set_parameter", group: parametersGroup, args: "[--vhost <vhost>] <component_name> <name> <value>", least: 3, most: 3, help: "Sets a runtime parameter.",
		banner: bannerOf("Setting runtime parameter {2:q} for component {1:q} to \"{3}\" in vhost {vhost:q} ..."),
		run: func(c *call) (output, error) {
			return output{}, c.setParameter(c.args[2], api("parameters", c.args[0], c.host(), c.args[1]),
				object{"component": c.args[0], "vhost": c.host(), "name": c.args[1]})
		}},
	{name: "clear_parameter", group: parametersGroup, args: "[--vhost <vhost>] <component_name> <name>", least: 2, most: 2, help: "Clears a runtime parameter.",
		banner: bannerOf("Clearing runtime parameter {2:q} for component {1:q} on vhost {vhost:q} ..."),
		run:    clearParameter("parameters/{1}/{vhost}/{2}")},
	{name: "set_global_parameter", group: parametersGroup, args: "<name> <value>", least: 2, most: 2, help: "Sets a runtime parameter.",
		banner: bannerOf("Setting global runtime parameter {1:q} to \"{2}\" ..."),
		run: func(c *call) (output, error) {
			return output{}, c.setParameter(c.args[1], api("global-parameters", c.args[0]), object{"name": c.args[0]})
		}},
	{name: "clear_global_parameter", group: parametersGroup, args: "<name>", least: 1, most: 1, help: "Clears a global runtime parameter",
		banner: bannerOf("Clearing global runtime parameter {1:q} ..."),
		run:    clearParameter("global-parameters/{1}")},
}

func policyBanner(what string) func(c *call) string {
	return func(c *call) string {
		return fmt.Sprintf("Setting %s %q for pattern %q to \"%s\" with priority %q for vhost %q ...", what, c.args[0], c.args[1], c.args[2], c.priority(), c.host())
	}
}

func (c *call) priority() string { return cmp.Or(c.more["priority"], "0") }

func (c *call) setPolicy(kind string) error {
	definition, err := parseObject(c.args[2])
	if err != nil {
		return err
	}
	policy := object{"pattern": c.args[1], "definition": definition, "priority": json.Number(c.priority())}
	if to, given := c.more["apply-to"]; given {
		policy["apply-to"] = to
	}
	return c.inVHost(invalid(c.client.put(api(kind, c.host(), c.args[0]), policy)))
}

// inVHost replaces an error with a missing-vhost error if the vhost does not exist.
func (c *call) inVHost(err error) error {
	if err == nil {
		return nil
	}
	return cmp.Or(c.noSuchVHost(), err)
}

// invalid formats a refusal as RabbitMQ's tools format a validation failure.
func invalid(err error) error {
	if status(err) == 0 {
		return err
	}
	reason := strings.TrimSpace(err.Error())
	if !strings.HasPrefix(reason, "Validation failed") {
		reason = "Validation failed\n\n" + reason
	}
	return fail(exitUnavailable, "%s\n", reason)
}

func (c *call) setParameter(value, path string, parameter object) error {
	var v any
	if !readJSON(value, &v) {
		return notJSON(value)
	}
	parameter["value"] = v
	return invalid(c.client.put(path, parameter))
}

// clearParameter returns a command that removes the policy or parameter at a path.
func clearParameter(path string) func(*call) (output, error) {
	return func(c *call) (output, error) {
		return output{}, invalid(ifMissing(c.client.remove(c.path(path)), errNoParameter))
	}
}

var errNoParameter = fail(exitUnavailable, "Parameter does not exist")
