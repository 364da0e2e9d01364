package ctl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
)

// With --formatter erlang, a command prints one Erlang term. Lists and cluster_status have the shapes of RabbitMQ's tools, but not their line breaks.

// atomColumns are the columns whose texts are atoms, and not binaries.
var atomColumns = []string{
	"state", "type", "leader", "members", "online", "node", "source_kind", "destination_kind", "tags", "activity_status", "stability", "provided_by",
	"deprecation_phase",
}

// namedByAtoms are the lists whose column "name" has atoms too.
var namedByAtoms = []string{"list_feature_flags", "list_deprecated_features", "list_global_parameters"}

// asErlang returns the output as a term; "" if there is nothing to show.
func (o output) asErlang(command string) (string, error) {
	fields, isObject := o.value.(object)
	switch {
	case o.erlang != "":
		return o.erlang, nil
	case o.columns != nil:
		return erlang.List(each(o.rows, func(row []any) string { return o.erlangRow(command, row) })), nil
	case o.value != nil && (!isObject || fields["result"] == nil):
		value, err := throughJSON(o.value)
		return erlangValue(value, erlang.Binary, erlang.Atom), err
	case o.text != "":
		return erlang.Binary(strings.TrimRight(o.text, "\n")), nil
	}
	return "", nil
}

func (o output) erlangRow(command string, row []any) string {
	pairs := make([]string, len(row))
	for i, column := range o.columns {
		word := erlang.Binary
		if slices.Contains(atomColumns, column) || column == "name" && slices.Contains(namedByAtoms, command) {
			word = erlang.Atom
		}
		pairs[i] = erlangPair(column, erlangValue(row[i], word, erlang.Binary))
	}
	return "[" + strings.Join(pairs, ",") + "]"
}

func erlangPair(name, term string) string { return "{" + erlang.Atom(name) + "," + term + "}" }

// erlangValue formats a value, with word for its texts and key for the keys of its objects.
func erlangValue(value any, word, key func(string) string) string {
	var parts []string
	switch v := value.(type) {
	case nil:
		return "''"
	case string:
		return word(v)
	case json.RawMessage:
		return erlang.Binary(string(v))
	case json.Number:
		return erlang.Number(v.String())
	case []string:
		parts = each(v, word)
	case []any:
		parts = each(v, func(one any) string { return erlangValue(one, word, key) })
	case table:
		parts = each(sorted(v), func(name string) string {
			return "{" + erlang.Binary(name) + "," + typeOf(v[name]) + "," + erlangValue(v[name], word, key) + "}"
		})
	case object:
		parts = each(sorted(v), func(name string) string { return "{" + key(name) + "," + erlangValue(v[name], word, key) + "}" })
	default:
		return fmt.Sprint(value)
	}
	return "[" + strings.Join(parts, ",") + "]"
}

// throughJSON returns a value as a reader of its JSON would see it.
func throughJSON(value any) (plain any, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&plain)
	return plain, err
}

// asErlang returns the beginning of RabbitMQ's term for cluster_status, which is what scripts search, with one pair on each line.
func (s *statusOf) asErlang(clusterName string) string {
	atoms := func(names []string) string { return erlangValue(names, erlang.Atom, nil) }
	alarms := each(s.running, func(node string) string {
		own := slices.DeleteFunc(slices.Clone(s.alarms), func(a alarm) bool { return a.Node != node })
		limits := each(own, func(a alarm) string {
			return "{resource_limit," + erlang.Atom(a.Resource) + "," + erlang.Atom(node) + "}"
		})
		return erlangPair(node, "["+strings.Join(limits, ",")+"]")
	})
	return "[" + strings.Join([]string{
		erlangPair("nodes", "["+erlangPair("disc", atoms(s.disk))+"]"),
		erlangPair("running_nodes", atoms(s.running)),
		erlangPair("cluster_name", erlang.Binary(clusterName)),
		erlangPair("partitions", "[]"),
		erlangPair("alarms", "["+strings.Join(alarms, ",")+"]"),
		erlangPair("maintenance_status", erlangValue(s.maintenance, erlang.Binary, erlang.Atom)),
	}, ",\n ") + "]"
}
