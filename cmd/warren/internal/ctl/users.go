package ctl

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	terminal "golang.org/x/term"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/topology"
)

const usersGroup, accessGroup = "Users", "Access Control"

var userCommands = []*command{
	{name: "add_user", group: usersGroup, args: "<username> [<password>] [<password_hash> --pre-hashed-password]", least: 1, most: 2,
		help: "Creates a new user. This user will have no permissions for any virtual hosts by default.", run: addUser,
		banner: bannerOf("Adding user {1:q} ...")},
	{name: "delete_user", group: usersGroup, args: "<username>", least: 1, most: 1, help: "Removes a user",
		banner: bannerOf("Deleting user {1:q} ..."),
		run: func(c *call) (output, error) {
			return output{}, ignoreMissing(c.client.remove(api("users", c.args[0]))) // as in RabbitMQ's tool, deleting a missing user succeeds
		}},
	{name: "change_password", group: usersGroup, args: "<username> [<password>]", least: 1, most: 2, help: "Changes the user password",
		banner: bannerOf("Changing password for user {1:q} ..."),
		run: func(c *call) (output, error) {
			password, err := c.password()
			if err != nil {
				return output{}, err
			}
			return output{}, c.changeUser("password", func(u object) { delete(u, "password_hash"); delete(u, "hashing_algorithm"); u["password"] = password })
		}},
	{name: "clear_password", group: usersGroup, args: "<username>", least: 1, most: 1, help: "Clears (resets) password and disables password login for a user",
		banner: bannerOf("Clearing password for user {1:q} ..."),
		needs:  namedUser, run: func(c *call) (output, error) {
			return output{}, c.changeUser("password", func(u object) { u["password_hash"] = "" })
		}},
	{name: "set_user_tags", group: usersGroup, args: "<username> <tag> [...]", least: 1, most: -1, help: "Sets user tags",
		banner: bannerOf("Setting tags for user {1:q} to [{rest}] ..."),
		run: func(c *call) (output, error) {
			return output{}, c.changeUser("tags", func(u object) { u["tags"] = strings.Join(c.args[1:], ",") })
		}},
	{name: "authenticate_user", group: usersGroup, args: "<username> [<password>]", least: 1, most: 2,
		help: "Attempts to authenticate a user. Exits with a non-zero code if authentication fails.", run: authenticate,
		banner: bannerOf("Authenticating user {1:q} ...")},
	{name: "set_user_limits", group: usersGroup, args: "<username> <definition>", least: 2, most: 2, help: "Sets user limits",
		banner: bannerOf("Setting user limits to \"{2}\" for user {1:q} ..."),
		needs:  namedUser, run: func(c *call) (output, error) {
			return output{}, c.setUserLimits(c.args[0], c.args[1])
		}},
	{name: "clear_user_limits", group: usersGroup, args: "<username> <limit_type> | all", least: 2, most: 2, help: "Clears user connection/channel limits",
		banner: func(c *call) string {
			if c.args[1] == "all" {
				return c.fill("Clearing all limits for user {1:q} ...")
			}
			return c.fill("Clearing {2:q} limit for user {1:q} ...")
		},
		needs: namedUser, run: func(c *call) (output, error) {
			return output{}, c.clearLimits(c.args[0], c.args[1])
		}},
	{name: "list_user_limits", group: usersGroup, tools: diagnostics, args: "[--user <username> | --global]", help: "Displays configured user limits",
		banner: func(c *call) string {
			if c.has("global") {
				return "Listing limits for all users ..."
			}
			return fmt.Sprintf("Listing limits for user %q ...", cmp.Or(c.more["user"], "guest"))
		},
		run: func(c *call) (output, error) {
			if c.has("global") {
				return c.listLimits("user-limits", "user", "")
			}
			user := cmp.Or(c.more["user"], "guest")
			if err := c.userExists(user); err != nil {
				return output{}, err
			}
			return c.listLimits("user-limits", "user", user)
		}},
	{name: "set_permissions", group: accessGroup, args: "[--vhost <vhost>] <username> <conf> <write> <read>", least: 4, most: 4,
		help:   "Sets user permissions for a vhost",
		banner: bannerOf("Setting permissions for user {1:q} in vhost {vhost:q} ..."),
		run: func(c *call) (output, error) {
			return output{}, c.permit(api("permissions", c.host(), c.args[0]), object{"configure": c.args[1], "write": c.args[2], "read": c.args[3]})
		}},
	{name: "set_permissions_globally", group: accessGroup, args: "<username> <conf> <write> <read>", least: 4, most: 4,
		help:   "Sets user permissions for all virtual hosts.",
		banner: bannerOf("Setting permissions for user {1:q} in all virtual hosts ..."),
		run: func(c *call) (output, error) {
			var vhosts []object
			if err := c.client.get(api("vhosts")+"?columns=name", &vhosts); err != nil {
				return output{}, err
			}
			for _, v := range vhosts {
				if err := c.permit(api("permissions", nameOf(v), c.args[0]), object{"configure": c.args[1], "write": c.args[2], "read": c.args[3]}); err != nil {
					return output{}, err
				}
			}
			return output{}, nil
		}},
	{name: "clear_permissions", group: accessGroup, args: "[--vhost <vhost>] <username>", least: 1, most: 1, help: "Revokes user permissions for a vhost",
		banner: bannerOf("Clearing permissions for user {1:q} in vhost {vhost:q} ..."),
		run: func(c *call) (output, error) {
			return output{}, ignoreMissing(c.client.remove(api("permissions", c.host(), c.args[0])))
		}},
	{name: "set_topic_permissions", group: accessGroup, args: "[--vhost <vhost>] <username> <exchange> <write> <read>", least: 4, most: 4,
		help:   "Sets user topic permissions for an exchange",
		banner: bannerOf("Setting topic permissions on {2:q} for user {1:q} in vhost {vhost:q} ..."),
		run: func(c *call) (output, error) {
			return output{}, c.permit(api("topic-permissions", c.host(), c.args[0]), object{"exchange": c.args[1], "write": c.args[2], "read": c.args[3]})
		}},
	{name: "clear_topic_permissions", group: accessGroup, args: "[--vhost <vhost>] <username> [<exchange>]", least: 1, most: 2,
		help: "Clears user topic permissions for a vhost or exchange",
		banner: func(c *call) string {
			on := ""
			if len(c.args) > 1 {
				on = fmt.Sprintf("on %q ", c.args[1])
			}
			return fmt.Sprintf("Clearing topic permissions %sfor user %q in vhost %q ...", on, c.args[0], c.host())
		},
		run: func(c *call) (output, error) {
			if len(c.args) == 2 && c.args[1] == "" { // the path would select all exchanges
				return output{}, fail(exitUsage, "<exchange> must not be empty.")
			}
			words := append([]string{"topic-permissions", c.host()}, c.args...)
			return output{}, ignoreMissing(c.client.remove(api(words...)))
		}},
	{name: "hash_password", group: "Other", args: "[<cleartext_password>] [--hashing-algorithm <sha256|sha512|md5|pbkdf2_sha256>]", most: 1, help: "Hashes a plaintext password", offline: true,
		run: hashPassword},
}

func ignoreMissing(err error) error { return ifMissing(err, nil) }

// password returns the second argument, or else a line of standard input.
func (c *call) password() (string, error) {
	if len(c.args) > 1 {
		return c.args[1], nil
	}
	fmt.Fprint(c.Stderr, "Password: ")
	defer fmt.Fprintln(c.Stderr)
	return c.typedPassword()
}

// typedPassword reads a password from a line of standard input. As in RabbitMQ, spaces around it do not count.
func (c *call) typedPassword() (string, error) {
	line, err := c.secretLine()
	if line = strings.TrimSpace(line); line == "" {
		return "", errors.Join(fail(exitData, "the password is empty"), err)
	}
	return line, nil
}

// secretLine reads a line of standard input. A terminal does not show it.
func (c *call) secretLine() (string, error) {
	if f, is := c.Stdin.(*os.File); is && terminal.IsTerminal(int(f.Fd())) {
		line, err := terminal.ReadPassword(int(f.Fd()))
		return string(line), err
	}
	return bufio.NewReader(plaintext.Reader(io.LimitReader(c.Stdin, 64<<10))).ReadString('\n')
}

func addUser(c *call) (output, error) {
	password, err := c.password()
	if err != nil {
		return output{}, err
	}
	if err := c.client.get(api("users", c.args[0]), nil); status(err) != http.StatusNotFound {
		if err == nil {
			err = fail(exitSoftware, "User %q already exists", c.args[0])
		}
		return output{}, err
	}
	user := object{"tags": "", "password": password}
	if c.has("pre-hashed-password") {
		user = object{"tags": "", "password_hash": password}
	}
	if err := c.client.put(api("users", c.args[0]), user); err != nil || c.machine() && c.formatter != "json" || c.quiet {
		return output{}, err
	}
	return message("Done. Don't forget to grant the user permissions to some virtual hosts! See '%s help set_permissions' to learn more.", c.Tool), nil
}

// changeUser changes a part of the user that the first argument names. It sends the whole user, for brokers that do not know "only".
func (c *call) changeUser(part string, change func(u object)) error {
	path := api("users", c.args[0])
	var u object
	err := c.client.get(path, &u)
	if err == nil {
		delete(u, "name")
		delete(u, "limits")
		change(u)
		err = c.client.put(path+"?only="+part, u)
	}
	return ifMissing(err, fail(exitNoUser, "User %q does not exist", c.args[0]))
}

func authenticate(c *call) (output, error) {
	password, err := c.password()
	if err != nil {
		return output{}, err
	}
	valid, err := c.isValid(c.args[0], password)
	if err == nil && !valid {
		err = fail(exitData, "Error: failed to authenticate user \"%s\"\nuser '%s' - invalid credentials", c.args[0], c.args[0])
	}
	return message("Success"), err
}

// isValid sends a request with a user's credentials. A valid user without a management tag is rejected too, but with a different reason.
func (c *call) isValid(user, password string) (bool, error) {
	if strings.Contains(user, ":") { // the rest would be taken for the password, and another user checked
		return false, fail(exitUsage, "the name %q has a colon, which a login by HTTP cannot carry: check it with an AMQP client, such as warren send", user)
	}
	as := *c.client
	as.user = url.UserPassword(user, password)
	err := as.get(api("whoami"), nil)
	if err == nil || strings.Contains(err.Error(), "Not management user") || strings.Contains(err.Error(), "via localhost") {
		return true, nil
	}
	if unauthorised(err) {
		return false, nil
	}
	return false, err
}

// permit sets permissions.
func (c *call) permit(path string, wish object) error {
	err := c.client.put(path, wish)
	r, refused := errors.AsType[*refusal](err)
	switch {
	case !refused:
		return err
	case c.client.get(api("users", c.args[0]), nil) != nil:
		return fail(exitNoUser, "User %s does not exist", c.args[0])
	case c.client.get(api("vhosts", c.host()), nil) != nil:
		return fail(exitUnavailable, "Virtual host %s does not exist", c.host())
	case strings.Contains(r.reason, "no_such_exchange"):
		return fail(exitUnavailable, "Exchange %s does not exist", wish["exchange"])
	}
	return fail(exitUnavailable, "%s", r.reason)
}

// userExists returns an error if the user does not exist.
func (c *call) userExists(name string) error {
	return ifMissing(c.client.get(api("users", name), nil), fail(exitUnavailable, "User %q does not exist", name))
}

func namedUser(c *call) error { return c.userExists(c.args[0]) }

// setUserLimits sets each limit of a JSON object. The user's other limits stay.
func (c *call) setUserLimits(name, definition string) error {
	limits, err := parseObject(definition)
	if err != nil {
		return err
	}
	for _, key := range sorted(limits) {
		if err := c.client.put(api("user-limits", name, key), object{"value": limits[key]}); err != nil {
			return invalid(err)
		}
	}
	return nil
}

// listLimits shows the limits of one user or vhost, or of all that have limits.
func (c *call) listLimits(kind, of, name string) (output, error) {
	var rows []object
	if err := c.client.get(api(kind), &rows); err != nil {
		return output{}, err
	}
	all := output{columns: []string{of, "limits"}}
	for _, row := range rows {
		text, _ := marshal(row["value"]) // it was decoded from JSON
		if name == "" {
			all.rows = append(all.rows, []any{row[of], json.RawMessage(text)})
		} else if row[of] == name {
			return output{text: text, value: row["value"]}, nil
		}
	}
	if name != "" && kind == "vhost-limits" {
		return output{text: "\n", value: []any{}}, nil // Ansible reads a first line
	}
	if name != "" {
		return output{text: "{}", value: object{}}, nil
	}
	return all, nil
}

// clearLimits removes one limit of a user, or all of them.
func (c *call) clearLimits(name, which string) error {
	all := append(topology.OwnLimits(), "max-connections", "max-channels")
	if which != "all" {
		all = []string{which}
	}
	for _, key := range all {
		if err := ignoreMissing(c.client.remove(api("user-limits", name, key))); err != nil {
			return asData(err)
		}
	}
	return nil
}

// asData assigns the exit code exitData to a refusal.
func asData(err error) error { return withExitCode(exitData, err) }

// withExitCode assigns to a refusal the exit code that RabbitMQ's tools use for it, unless the broker is merely unavailable.
func withExitCode(code int, err error) error {
	if r, is := errors.AsType[*refusal](err); is && r.status != http.StatusServiceUnavailable {
		return fail(code, "%s", r.Error())
	}
	return err
}

// parseObject parses a JSON object from the command line.
func parseObject(text string) (object, error) {
	var o object
	if !readJSON(text, &o) || o == nil {
		return nil, notJSON(text)
	}
	return o, nil
}

func notJSON(text string) error {
	return fail(exitUnavailable, "Could not parse JSON document: {error,{failed_to_decode_json,<<%q>>}}", text)
}

// hashPassword prints a hash that definitions and --pre-hashed-password accept, in both RabbitMQ and Warren.
func hashPassword(c *call) (out output, err error) {
	algorithm := strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(cmp.Or(c.more["hashing-algorithm"], "sha256")))
	algorithm = map[string]string{"sha256": auth.SHA256, "sha512": auth.SHA512, "md5": auth.MD5, "pbkdf2sha256": auth.PBKDF2}[algorithm]
	if algorithm == "" {
		return output{}, fail(exitData, "unsupported hashing algorithm: %s; there are sha256, sha512, md5 and pbkdf2_sha256", c.more["hashing-algorithm"])
	}
	password := c.first("")
	if len(c.args) == 0 {
		fmt.Fprint(c.Stderr, "Please enter a password to hash.\n")
		if password, err = c.typedPassword(); err != nil {
			return output{}, err
		}
	}
	hash, err := auth.Hash(algorithm, password)
	return message("%s", hash), err
}
