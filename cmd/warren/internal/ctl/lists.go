package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	httpapi "github.com/warrenmq/warren/broker/management/api"
)

// listing describes a list command: the source of its rows, and its columns.
type listing struct {
	name, args, help, group string
	banner                  func(c *call) string
	// path is the API path of the rows, in the form that call.path takes.
	path string
	// base are the default columns; more are the other available ones. "column=field.field" reads a field with another name, "column={}"
	// the argument table with the column's name.
	base, more string
	// rows, if set, produces the rows instead of a plain request to path.
	rows func(c *call) ([]object, error)
	// fixed: the command takes no columns.
	fixed bool
	// absent returns the error to report for a 404 response.
	absent func(c *call) error
}

// queueColumns are the columns of list_queues.
const queueColumns = "arguments={} auto_delete consumer_capacity consumer_utilisation consumers disk_reads disk_writes durable " +
	"effective_policy_definition exclusive exclusive_consumer_pid exclusive_consumer_tag head_message_timestamp leader members memory " +
	"message_bytes message_bytes_persistent message_bytes_ram message_bytes_ready message_bytes_unacknowledged messages messages_persistent " +
	"messages_ram messages_ready messages_ready_ram messages_unacknowledged messages_unacknowledged_ram name online operator_policy owner_pid=owner_pid_details.name " +
	"pid=node policy state type single_active_consumer_tag vhost"

// connectionColumns are those of list_connections.
const connectionColumns = "pid=name name port host peer_port peer_host ssl ssl_protocol ssl_key_exchange ssl_cipher ssl_hash peer_cert_subject " +
	"peer_cert_issuer peer_cert_serial_number peer_cert_validity state channels protocol=~{0,9,1} auth_mechanism user vhost timeout frame_max channel_max client_properties={} recv_oct " +
	"recv_cnt send_oct send_cnt send_pend connected_at user_provided_name node held_back_by held_back_ms container_id"

var listings = []listing{
	{name: "list_queues", group: healthGroup, args: "[--vhost <vhost>] [--online] [--offline] [--local] [--no-table-headers] [<column>, ...] [--timeout <timeout>]",
		help: "Lists queues and their properties", path: "queues/{vhost}",
		banner: func(c *call) string {
			if c.timeout == timeoutMax {
				return fmt.Sprintf("Listing queues for vhost %s ...", c.host())
			}
			return fmt.Sprintf("Timeout: %.1f seconds ...\nListing queues for vhost %s ...", c.seconds(), c.host())
		},
		base: "name messages", more: queueColumns, absent: noError, rows: queuesListed},
	{name: "list_unresponsive_queues", group: healthGroup, args: "[--local] [--queue-timeout <seconds>] [<column> ...] [--no-table-headers]",
		help: "Lists queues that do not answer", banner: bannerOf("Listing unresponsive queues for vhost {vhost} ..."),
		base: "name", more: "durable auto_delete arguments={} pid=node", absent: noError, rows: offlineQueues},
	{name: "list_exchanges", group: healthGroup, args: "[--vhost <vhost>] [--no-table-headers] [<column> ...]", help: "Lists exchanges",
		path:   "exchanges/{vhost}",
		banner: bannerOf("Listing exchanges for vhost {vhost} ..."),
		base:   "name type", more: "name type durable auto_delete internal arguments={} policy user_who_performed_action vhost",
		absent: noError},
	{name: "list_bindings", group: healthGroup, args: "[--vhost <vhost>] [--no-table-headers] [<column> ...]", help: "Lists all bindings on a vhost",
		path:   "bindings/{vhost}",
		banner: bannerOf("Listing bindings for vhost {vhost}..."),
		base:   "source_name=source source_kind=~exchange destination_name=destination destination_kind=destination_type routing_key arguments={}",
		absent: noError},
	{name: "list_connections", group: healthGroup, args: "[--no-table-headers] [<column> ...]", help: "Lists AMQP connections for the node",
		path: "connections", banner: bannerOf("Listing connections ..."),
		base: "user peer_host peer_port state", more: connectionColumns},
	{name: "list_channels", group: healthGroup, args: "[--no-table-headers] [<column> ...]", help: "Lists all channels in the node",
		path: "channels", banner: bannerOf("Listing channels ..."),
		base: "pid=name user consumer_count messages_unacknowledged",
		more: "connection=connection_details.name name number vhost transactional confirm messages_uncommitted acks_uncommitted messages_unconfirmed " +
			"prefetch_count global_prefetch_count state"},
	{name: "list_consumers", group: healthGroup, args: "[--vhost <vhost>] [--no-table-headers] [<column> ...]", help: "Lists all consumers for a vhost",
		path:   "consumers/{vhost}",
		banner: bannerOf("Listing consumers in vhost {vhost} ..."),
		base:   "queue_name=queue.name channel_pid=channel_details.name consumer_tag ack_required prefetch_count active arguments={}",
		more:   "activity_status exclusive", absent: noError},
	{name: "list_users", group: usersGroup, args: "[--no-table-headers]", help: "List user names and tags", fixed: true,
		path: "users", banner: bannerOf("Listing users ..."), base: "user=name tags"},
	{name: "list_vhosts", group: accessGroup, args: "[--no-table-headers] [<column> ...]", help: "Lists virtual hosts",
		path: "vhosts", banner: bannerOf("Listing vhosts ..."), base: "name",
		more: "description tags default_queue_type tracing cluster_state metadata protected_from_deletion encrypted"},
	{name: "list_permissions", group: accessGroup, args: "[--vhost <vhost>] [--no-table-headers]", help: "Lists user permissions in a virtual host", fixed: true,
		path:   "vhosts/{vhost}/permissions",
		banner: bannerOf("Listing permissions for vhost {vhost:q} ..."),
		base:   "user configure write read", absent: noVHost},
	{name: "list_user_permissions", group: accessGroup, args: "[--no-table-headers] <username>", help: "Lists permissions of a user across all virtual hosts", fixed: true,
		path:   "users/{1}/permissions",
		banner: bannerOf("Listing permissions for user {1:q} ..."),
		base:   "vhost configure write read", absent: noUser},
	{name: "list_topic_permissions", group: accessGroup, args: "[--vhost <vhost>] [--no-table-headers]", help: "Lists topic permissions in a virtual host", fixed: true,
		path:   "vhosts/{vhost}/topic-permissions",
		banner: bannerOf("Listing topic permissions for vhost {vhost:q} ..."),
		base:   "user exchange write read", absent: noVHost},
	{name: "list_user_topic_permissions", group: accessGroup, args: "[--no-table-headers] <username>", help: "Lists user topic permissions", fixed: true,
		path:   "users/{1}/topic-permissions",
		banner: bannerOf("Listing topic permissions for user {1:q} ..."),
		base:   "vhost exchange write read", absent: noUser},
	{name: "list_policies", group: policiesGroup, args: "[--vhost <vhost>] [--no-table-headers]", help: "Lists all policies in a virtual host", fixed: true,
		path:   "policies/{vhost}",
		banner: bannerOf("Listing policies for vhost {vhost:q} ..."),
		base:   "vhost name pattern apply-to definition=$ priority", absent: noVHost},
	{name: "list_operator_policies", group: policiesGroup, args: "[--vhost <vhost>] [--no-table-headers]", help: "Lists operator policy overrides for a virtual host", fixed: true,
		path:   "operator-policies/{vhost}",
		banner: bannerOf("Listing operator policy overrides for vhost {vhost:q} ..."),
		base:   "vhost name pattern apply-to definition=$ priority", absent: noVHost},
	{name: "list_parameters", group: parametersGroup, args: "[--vhost <vhost>] [--no-table-headers]", help: "Lists runtime parameters for a virtual host", fixed: true,
		rows: func(c *call) ([]object, error) {
			if err := c.noSuchVHost(); err != nil {
				return nil, err
			}
			return fetchMatching(c, api("parameters"), func(o object) bool { return o["vhost"] == c.host() })
		},
		banner: bannerOf("Listing runtime parameters for vhost {vhost:q} ..."),
		base:   "component name value=$"},
	{name: "list_global_parameters", group: parametersGroup, args: "[--no-table-headers]", help: "Lists global runtime parameters", fixed: true,
		path: "global-parameters", banner: bannerOf("Listing global runtime parameters ..."), base: "name value=$"},
	{name: "list_feature_flags", group: "Feature flags", args: "[--no-table-headers] [<column> ...]", help: "Lists feature flags",
		path: "feature-flags", banner: bannerOf("Listing feature flags ..."), base: "name state",
		more: "stability provided_by desc doc_url"},
	{name: "list_deprecated_features", group: "Feature flags", args: "[--used] [--no-table-headers] [<column> ...]", help: "Lists deprecated features",
		rows: func(c *call) (rows []object, err error) {
			path := api("deprecated-features")
			if c.has("used") {
				path += "/used"
			}
			err = c.client.get(path, &rows)
			return rows, err
		},
		banner: bannerOf("Listing deprecated features ..."), base: "name deprecation_phase state",
		more: "provided_by desc doc_url"},
}

// queuesListed returns the queues of the vhost: with --online only the available ones, with --offline only the unavailable ones.
func queuesListed(c *call) ([]object, error) {
	online, offline := c.has("online"), c.has("offline")
	rows, err := queuesThat(c, func(q object) bool { return online == offline || offline == isOffline(q) })
	for _, q := range rows {
		if q["leader"] == nil && q["members"] == nil && !isOffline(q) { // of a classic queue the API has only the node
			q["leader"], q["members"] = q["node"], []any{q["node"]}
		}
	}
	if err == nil && slices.ContainsFunc(wanted(c.args), func(name string) bool { return strings.Contains(name, "_consumer_") }) {
		err = addSoleConsumers(c, rows)
	}
	return rows, err
}

// addSoleConsumers adds the exclusive or single active consumer to each queue, with its channel, which the API's queue list omits.
func addSoleConsumers(c *call, rows []object) error {
	sole, err := fetchMatching(c, api("consumers", c.host()), func(o object) bool { return o["exclusive"] == true || o["activity_status"] == "single_active" })
	byQueue := map[any]object{}
	for _, one := range sole {
		byQueue[column{field: "queue.name"}.of(one)] = one
	}
	for _, q := range rows {
		if one := byQueue[q["name"]]; one["exclusive"] == true {
			q["exclusive_consumer_tag"], q["exclusive_consumer_pid"] = one["consumer_tag"], column{field: "channel_details.name"}.of(one)
		} else {
			q["single_active_consumer_tag"] = one["consumer_tag"]
		}
	}
	return err
}

func offlineQueues(c *call) ([]object, error) { return queuesThat(c, isOffline) }

// queuesThat returns the wanted queues of the vhost; with --local, only those that the node leads.
func queuesThat(c *call, wanted func(object) bool) ([]object, error) {
	path := api("queues", c.host()) + "?columns=" + fieldsOf(c.cmd.columns.chosen(c)) + ",state"
	if c.has("local") || strings.Contains(path, ",leader") || strings.Contains(path, ",members") {
		path += ",node"
	}
	if !c.has("local") {
		return fetchMatching(c, path, wanted)
	}
	node, err := c.node()
	if err != nil {
		return nil, err
	}
	return fetchMatching(c, path, func(q object) bool { return q["node"] == node && wanted(q) })
}

// isOffline reports whether the broker considers a queue unavailable.
func isOffline(q object) bool {
	return q["state"] == "down" || q["state"] == "minority" || q["state"] == "stopped"
}

// noError treats a missing vhost as an empty list, as RabbitMQ's tools do.
func noError(*call) error { return nil }

func noVHost(c *call) error { return unknownVHost(c.host()) }
func noUser(c *call) error  { return fail(exitUnavailable, "User %q does not exist", c.args[0]) } // RabbitMQ: 69 here, 67 elsewhere

// seconds returns the command's timeout in seconds.
func (c *call) seconds() float64 { return cmp.Or(c.timeout, defaultTimeout.Seconds()) }

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// listCommands returns a command for each listing.
func listCommands() (list []*command) {
	for i := range listings {
		l := &listings[i]
		cmd := &command{name: l.name, group: l.group, args: l.args, help: l.help, tools: diagnostics, most: -1, banner: l.banner, run: l.run}
		if l.fixed {
			wanted := strings.Count(l.args, " <username>")
			cmd.least, cmd.most = wanted, wanted
		} else {
			cmd.columns = l
		}
		list = append(list, cmd)
	}
	return list
}

// column is a column's name and the source of its value.
type column struct{ name, field string }

func (col column) title() string { return col.name }

func columnsOf(text string) (list []column) {
	for word := range strings.FieldsSeq(text) {
		name, field, found := strings.Cut(word, "=")
		if !found || field == "{}" || field == "$" {
			field = name + strings.TrimPrefix(field, name)
		}
		list = append(list, column{name, field})
	}
	return list
}

// all returns all available columns. Of two with the same name, the first wins.
func (l *listing) all() []column { return columnsOf(l.base + " " + l.more) }

func (l *listing) names() []string {
	return slices.Compact(slices.Sorted(slices.Values(each(l.all(), column.title))))
}

// wanted returns the column names in the arguments, which are separated by spaces or commas. A repeated name counts once.
func wanted(args []string) (names []string) {
	for name := range strings.FieldsFuncSeq(strings.Join(args, " "), func(r rune) bool { return r == ' ' || r == ',' }) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (l *listing) check(args []string) string {
	known := l.names()
	strange := slices.DeleteFunc(wanted(args), func(name string) bool { return slices.Contains(known, name) })
	if len(strange) > 0 {
		return fmt.Sprintf("Info key(s) %s are not supported", strings.Join(strange, ", "))
	}
	return ""
}

func (l *listing) run(c *call) (output, error) {
	rows, err := l.objects(c)
	return show(rows, l.chosen(c)), err
}

// chosen returns the columns to show.
func (l *listing) chosen(c *call) []column {
	columns := columnsOf(l.base)
	if names := wanted(c.args); !l.fixed && len(names) > 0 {
		columns = nil
		for _, name := range names {
			all := l.all()
			columns = append(columns, all[slices.IndexFunc(all, func(have column) bool { return have.name == name })])
		}
	}
	return columns
}

// gathered are the lists whose statistics the broker gathers from all nodes, unless it is asked for other columns.
var gathered = []string{"queues", "exchanges", "vhosts"}

// fieldsOf returns the API's columns parameter for columns. It includes the name, because a row without fields is not sent as an object.
func fieldsOf(columns []column) string {
	fields := []string{"name"}
	for _, col := range columns {
		if field, _, _ := strings.Cut(strings.TrimRight(col.field, "{}$"), "."); !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	return strings.Join(fields, ",")
}

// show returns an output with one row per object.
func show(objects []object, columns []column) output {
	row := func(o object) []any { return each(columns, func(col column) any { return col.of(o) }) }
	return output{columns: each(columns, column.title), rows: each(objects, row)}
}

func (l *listing) objects(c *call) (rows []object, err error) {
	switch {
	case l.rows != nil:
		rows, err = l.rows(c)
	case slices.Contains(gathered, strings.TrimPrefix(l.name, "list_")):
		err = c.client.get(c.path(l.path)+"?columns="+fieldsOf(l.chosen(c)), &rows)
	default:
		err = c.client.get(c.path(l.path), &rows)
	}
	if status(err) == http.StatusNotFound && l.absent != nil {
		return nil, l.absent(c)
	}
	return rows, err
}

// fetchMatching returns the objects at an API path that wanted selects.
func fetchMatching(c *call, path string, wanted func(object) bool) (rows []object, err error) {
	if err := c.client.get(path, &rows); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(o object) bool { return !wanted(o) }), nil
}

// of returns the column's value in a row: a field, a nested field, a constant ~x, a table x{}, or JSON as text x$.
func (col column) of(row object) any {
	if word, ok := strings.CutPrefix(col.field, "~"); ok {
		return word
	}
	if name, ok := strings.CutSuffix(col.field, "{}"); ok {
		arguments, _ := row[name].(object)
		return table(arguments)
	}
	if name, ok := strings.CutSuffix(col.field, "$"); ok {
		text, _ := marshal(row[name]) // it was decoded from JSON
		return json.RawMessage(text)
	}
	value := httpapi.Dig(row, strings.Split(col.field, "."))
	if name, is := value.(string); is && (col.name == "pid" || col.name == "connection" || strings.HasSuffix(col.name, "_pid")) {
		return strings.ReplaceAll(name, " ", "") // scripts expect a process ID to be one word
	}
	return value
}
