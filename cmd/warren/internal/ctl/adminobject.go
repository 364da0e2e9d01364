package ctl

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

// kind describes a noun of rabbitmqadmin: its API path and its keys.
type kind struct {
	under string            // the first segment of its path
	keys  []string          // the keys whose values form the other segments
	body  map[string]string // keys of the body, with their defaults; "" is none
	must  []string          // keys of the body that must be given
}

var kinds = map[string]kind{
	"queue":    {under: "queues", keys: []string{"vhost", "name"}, body: map[string]string{"auto_delete": "false", "durable": "true", "arguments": "{}", "node": ""}},
	"exchange": {under: "exchanges", keys: []string{"vhost", "name"}, body: map[string]string{"type": "", "auto_delete": "false", "durable": "true", "internal": "false", "arguments": "{}"}, must: []string{"type"}},
	"vhost":    {under: "vhosts", keys: []string{"name"}, body: map[string]string{"tracing": "", "description": "", "tags": "", "default_queue_type": ""}},
	"user":     {under: "users", keys: []string{"name"}, body: map[string]string{"password": "", "password_hash": "", "hashing_algorithm": "", "tags": ""}, must: []string{"tags"}},
	"permission": {under: "permissions", keys: []string{"vhost", "user"}, body: map[string]string{"configure": "", "write": "", "read": ""},
		must: []string{"configure", "write", "read"}},
	"parameter": {under: "parameters", keys: []string{"component", "vhost", "name"}, body: map[string]string{"value": ""}, must: []string{"value"}},
	"policy": {under: "policies", keys: []string{"vhost", "name"}, body: map[string]string{"pattern": "", "definition": "", "priority": "0", "apply-to": ""},
		must: []string{"pattern", "definition"}},
	"operator_policy": {under: "operator-policies", keys: []string{"vhost", "name"}, body: map[string]string{"pattern": "", "definition": "", "priority": "0", "apply-to": ""},
		must: []string{"pattern", "definition"}},
	"vhost_limit": {under: "vhost-limits", keys: []string{"vhost", "name"}, body: map[string]string{"value": ""}, must: []string{"value"}},
	"user_limit":  {under: "user-limits", keys: []string{"user", "name"}, body: map[string]string{"value": ""}, must: []string{"value"}},
}

// jsonKeys are the keys whose values are JSON instead of plain strings.
var jsonKeys = map[string]bool{
	"auto_delete": true, "durable": true, "internal": true, "arguments": true, "tracing": true, "value": true, "definition": true, "priority": true,
}

// readJSON reads a value of the command line. All of it has to be JSON: a decoder alone would stop after 10 in 10k, and replace what is not UTF-8.
func readJSON(text string, into any) bool {
	return jsontext.Value(text).IsValid(jsontext.AllowDuplicateNames(true)) && decode([]byte(text), into) == nil
}

// decoded is readJSON with rabbitmqadmin's error.
func decoded(text string) (value any, _ error) {
	if !readJSON(text, &value) {
		return nil, fmt.Errorf("Could not parse JSON:\n  %s", text) //nolint:staticcheck // RabbitMQ's words
	}
	return value, nil
}

// objectPath returns the API path of the object that the noun and the given values identify.
func (a *admin) objectPath(noun string) (string, error) {
	k, known := kinds[noun]
	if !known {
		return "", usage("Type %s not recognised", noun)
	}
	words := []string{k.under}
	for _, key := range k.keys {
		value := a.values[key]
		if key == "vhost" {
			value = a.host()
		}
		if value == "" {
			return "", usage("mandatory argument %q is required", key)
		}
		words = append(words, value)
	}
	return api(words...), nil
}

func (a *admin) declare(noun string) error {
	if noun == "binding" {
		return a.bind()
	}
	path, err := a.objectPath(noun)
	if err != nil {
		return err
	}
	k := kinds[noun]
	if err := a.only(slices.Concat(sorted(k.body), k.keys, []string{"queue_type"})...); err != nil {
		return err
	}
	if _, err := a.want(k.must...); err != nil {
		return err
	}
	body := object{}
	for key, fallback := range k.body {
		value, given := a.values[key]
		if !given {
			value = fallback
		}
		if value == "" && !given {
			continue
		}
		if body[key] = value; jsonKeys[key] {
			if body[key], err = decoded(value); err != nil {
				return err
			}
		}
	}
	if t := a.values["queue_type"]; t != "" && noun == "queue" {
		arguments, is := body["arguments"].(object)
		if !is {
			return usage("Argument \"arguments\" is no JSON object")
		}
		arguments["x-queue-type"] = t
	}
	return a.done(a.client.put(path, body), "%s declared", noun)
}

func (a *admin) bind() error {
	v, err := a.takes("source destination", "destination_type routing_key arguments")
	if err != nil {
		return err
	}
	arguments, err := decoded(cmp.Or(a.values["arguments"], "{}"))
	if err != nil {
		return err
	}

	err = a.client.do(http.MethodPost, a.binding(v), object{"routing_key": a.values["routing_key"], "arguments": arguments}, nil)
	return a.done(err, "binding declared")
}

// binding returns the API path for the bindings between a source and a destination, or for one of them if v has its key as a third element.
func (a *admin) binding(v []string) string {
	to := "q"
	if strings.HasPrefix(a.values["destination_type"], "e") {
		to = "e"
	}
	return api(append([]string{"bindings", a.host(), "e", v[0], to}, v[1:]...)...)
}

func (a *admin) remove(noun string) error {
	path, err := a.toRemove(noun)
	if err == nil {
		err = a.client.remove(path)
	}
	return a.gone(err, noun+" deleted")
}

// gone is like done, for deletions. With idempotently=true, a missing object is not an error.
func (a *admin) gone(err error, text string) error {
	if a.values["idempotently"] == "true" {
		err = ignoreMissing(err)
	}
	return a.done(err, "%s", text)
}

// boundAt returns the API path of a binding. v1 identifies a binding by its properties_key, v2 by its routing key and its arguments.
func (a *admin) boundAt() (string, error) {
	ends, err := a.takes("source destination", "properties_key destination_type routing_key arguments idempotently")
	if err != nil {
		return "", err
	}
	if key, given := a.values["properties_key"]; given {
		return a.binding(append(ends, key)), nil
	}
	key, err := a.want("routing_key")
	if err != nil && a.values["destination_type"] != "" && a.values["arguments"] == "" {
		return a.binding(append(ends, "~")), nil // v1's default: the binding without a key
	} else if err != nil {
		return "", err
	}
	arguments, err := decoded(cmp.Or(a.values["arguments"], "{}"))
	if err != nil {
		return "", err
	}
	var between []object
	if err := a.client.get(a.binding(ends), &between); err != nil {
		return "", err
	}
	for _, b := range between {
		if b["routing_key"] == key[0] && reflect.DeepEqual(b["arguments"], arguments) {
			return a.binding(append(ends, fmt.Sprint(b["properties_key"]))), nil
		}
	}
	return "", &refusal{status: http.StatusNotFound}
}

// toRemove returns the API path of the object to delete.
func (a *admin) toRemove(noun string) (string, error) {
	if noun == "binding" {
		return a.boundAt()
	}
	path, err := a.objectPath(noun)
	if err != nil {
		return "", err
	}
	return path, a.only(append([]string{"idempotently"}, kinds[noun].keys...)...)
}

func (a *admin) close(noun string) error {
	if noun != "connection" {
		return usage("Don't know how to close %s", noun)
	}
	v, err := a.takes("name", "idempotently")
	if err == nil {
		err = a.client.remove(api("connections", v[0]))
	}
	return a.gone(err, "connection closed")
}

func (a *admin) purge(noun string) error {
	if noun != "queue" {
		return usage("Don't know how to purge %s", noun)
	}
	v, err := a.takes("name", "")
	if err == nil {
		err = a.client.remove(api("queues", a.host(), v[0], "contents"))
	}
	return a.done(err, "queue purged")
}

// adminLists maps each list to its default columns. The names of lists that can be filtered by vhost end in "@".
var adminLists = map[string]string{
	"queues@": "name messages", "exchanges@": "name type", "bindings@": "source destination routing_key", "consumers@": "consumer_tag queue.name active",
	"connections": "name user channels", "channels": "name user", "users": "name hashing_algorithm password_hash tags", "vhosts": "name messages",
	"permissions": "vhost configure read user write", "nodes": "name type mem_used", "parameters": "vhost component name value",
	"policies": "vhost name apply-to definition pattern priority", "operator_policies": "vhost name apply-to definition pattern priority",
	"vhost_limits": "vhost value", "user_limits": "user value",
}

func (a *admin) list(noun string) error {
	path := api(strings.ReplaceAll(noun, "_", "-"))
	if user := cmp.Or(a.values["username"], a.values["user"]); user != "" && noun == "user_limits" {
		path = api("user-limits", user)
		delete(a.values, "username")
	}
	if err := a.checkMisplaced(""); err != nil {
		return err
	}
	columns, known := adminLists[noun]
	if filtered, has := adminLists[noun+"@"]; has {
		known, columns = true, filtered
		if a.vhost != "" {
			path = api(noun, a.vhost)
		}
	}
	if !known {
		return usage("Don't know how to list %s", noun)
	}
	if len(a.names) > 0 && strings.HasSuffix(a.format, "json") && a.values["vhost"] == "" { // the filter below needs its column
		a.query.Set("columns", strings.Join(a.names, ","))
	} else if !strings.HasSuffix(a.format, "json") && a.depth == 0 && slices.Contains(gathered, noun) {
		a.query.Set("columns", fieldsOf(columnsOf(cmp.Or(strings.Join(a.names, " "), columns)+" vhost")))
	}
	var rows []object
	if err := a.client.get(strings.TrimSuffix(path+"?"+a.query.Encode(), "?"), &rows); err != nil {
		return err
	}
	if vhost := a.values["vhost"]; vhost != "" { // also for lists that the API gives whole
		rows = slices.DeleteFunc(rows, func(o object) bool { return o["vhost"] != nil && o["vhost"] != vhost })
	}
	return a.display(rows, strings.Fields(columns))
}

func (a *admin) show(noun string) error {
	if err := a.checkMisplaced(""); err != nil {
		return err
	}
	if noun != "overview" {
		return usage("Don't know how to show %s", noun)
	}
	var o object
	if err := a.client.get(api("overview"), &o); err != nil {
		return err
	}
	return a.display([]object{o}, strings.Fields("rabbitmq_version cluster_name queue_totals.messages object_totals.queues"))
}

// display prints rows in the selected format.
func (a *admin) display(rows []object, columns []string) error {
	if rows == nil {
		rows = []object{}
	}
	if len(a.names) > 0 {
		columns = a.names
	} else if a.depth > 0 {
		columns = allColumns(rows, a.depth)
	}
	texts := each(tabulate(rows, columns...).rows, func(row []any) []string { return each(row, adminText) })
	switch a.format {
	case "raw_json":
		return writeJSON(a.Stdout, rows)
	case "pretty_json":
		pretty := json.NewEncoder(a.Stdout)
		pretty.SetIndent("", "  ")
		return pretty.Encode(rows)
	case "tsv":
		if !a.quiet {
			texts = slices.Insert(texts, 0, columns)
		}
		return writeTSV(a.Stdout, texts)
	case "bash":
		name := max(0, slices.Index(columns, "name"))
		_, err := fmt.Fprintln(a.Stdout, strings.Join(each(texts, func(row []string) string { return row[name] + " " }), ""))
		return err
	case "long", "kvp":
		return a.long(columns, texts)
	}
	if len(rows) == 0 {
		return a.done(nil, "No items")
	}
	return writeBox(a.Stdout, columns, texts, true)
}

// allColumns returns the paths of all fields down to a depth; those that identify an object come first.
func allColumns(rows []object, depth int) (columns []string) {
	found := map[string]bool{}
	for _, row := range rows {
		addPaths(found, "", row, depth)
	}
	for name := range strings.FieldsSeq("vhost name type source destination destination_type routing_key") {
		if found[name] {
			columns = append(columns, name)
			delete(found, name)
		}
	}
	return append(columns, sorted(found)...)
}

func addPaths(found map[string]bool, prefix string, o object, depth int) {
	for key, value := range o {
		if inner, is := value.(object); !is || key == "definition" || key == "value" { // these two are shown as JSON
			found[prefix+key] = true
		} else if depth > 1 {
			addPaths(found, prefix+key+".", inner, depth-1)
		}
	}
}

// adminText formats a value as rabbitmqadmin does.
func adminText(value any) string {
	switch v := value.(type) {
	case bool:
		return map[bool]string{true: "True", false: "False"}[v]
	case []any:
		return strings.Join(each(v, text), " ")
	}
	return text(value)
}

// long prints one column per line, or with kvp one row per line.
func (a *admin) long(columns []string, rows [][]string) error {
	width := 0
	for _, name := range columns {
		width = max(width, len(name))
	}
	for _, row := range rows {
		var parts []string
		for i, name := range columns {
			if a.format == "kvp" {
				parts = append(parts, fmt.Sprintf("%s=%q", name, row[i]))
			} else {
				parts = append(parts, fmt.Sprintf("%*s: %s", width, name, row[i]))
			}
		}
		shown := strings.Join(parts, " ")
		if a.format != "kvp" {
			shown = strings.Repeat("-", 80) + "\n" + strings.Join(parts, "\n")
		}
		if _, err := fmt.Fprintln(a.Stdout, shown); err != nil {
			return err
		}
	}
	return nil
}
