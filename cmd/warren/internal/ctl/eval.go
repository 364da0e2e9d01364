package ctl

import (
	"net/http"
	"regexp"
	"strings"
)

var evalCommands = []*command{
	{name: "eval", group: operationsGroup, args: "<expression>", most: -1, run: eval,
		help: "Answers four Erlang expressions: node(), ssl:clear_pem_cache(), rabbit_nodes:reached_target_cluster_size(), and Puppet's check of a password"},
}

const erlangBinary = `\s*list_to_binary\("((?:[^"\\]|\\.)*)"\)\s*`

var (
	passwordCheck = regexp.MustCompile(`^rabbit_access_control:check_user_pass_login\(` + erlangBinary + `,` + erlangBinary + `\)\.$`)
	escapedByte   = regexp.MustCompile(`\\(.)`)
)

func eval(c *call) (output, error) {
	out, err := evaluate(c)
	out.erlang = out.text
	return out, err
}

func evaluate(c *call) (output, error) {
	expression := strings.TrimSpace(c.first(""))
	if expression == "node()." {
		name, err := c.node()
		return say("%s", name), err
	}
	if expression == "ssl:clear_pem_cache()." { // hooks send it after a renewal; the broker notices new certificates by itself
		_, err := c.node()
		return say("ok"), err
	}
	if expression == "rabbit_nodes:reached_target_cluster_size()." {
		return reachedTarget(c)
	}
	given := passwordCheck.FindStringSubmatch(expression)
	if given == nil {
		return output{}, fail(exitUnavailable, "Warren has no 'eval': there is no Erlang in it")
	}
	user := escapedByte.ReplaceAllString(given[1], "$1")
	valid, err := c.isValid(user, escapedByte.ReplaceAllString(given[2], "$1"))
	if !valid {
		return say(`{refused,<<%s>>,"user '~ts' - invalid credentials",[<<%[1]s>>]}`, term(user)), err
	}
	return say("{ok,{user,<<%s>>}}", term(user)), nil
}

// reachedTarget answers the startup probe of RabbitMQ's cluster operator for Kubernetes, which compares the output with "true".
func reachedTarget(c *call) (output, error) {
	if _, err := c.node(); err != nil {
		return output{}, err
	}
	err := c.client.get(api("health", "checks", "reached-target-cluster-size"), nil)
	if status(err) == http.StatusServiceUnavailable {
		return say("false"), nil
	}
	return say("true"), err
}
