package management

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
)

// importBinding creates a binding. Bindings of the default exchange are implicit, and are skipped.
func (q *request) importBinding(o api.Object, w []string) error {
	if w[1] == "" {
		return nil
	}
	v := q.Editor.Catalog().VHost(w[0])
	if v != nil && w[3] == "queue" && strings.HasPrefix(w[2], "amq.") && v.Queue(w[2]) == nil {
		q.Logger.Warn().Str("vhost", w[0]).Str("queue", w[2]).Msg("a binding of the definitions leads to a queue that a broker has named, and is left out")
		return nil
	}
	helper := func(name string) bool { return strings.HasPrefix(name, "federation: ") && v.Exchange(name) == nil }
	if v != nil && (helper(w[1]) || w[3] == "exchange" && helper(w[2])) { // RabbitMQ exports its bindings without it
		q.Logger.Warn().Str("vhost", w[0]).Str("source", w[1]).Str("destination", w[2]).Msg("a binding of the definitions belongs to a federation link, and is left out")
		return nil
	}
	if err := checkEndpoints(v, w); err != nil {
		return err
	}
	_, err := q.makeBinding(w[0], o)
	return err
}

// checkEndpoints checks that the source and the destination of a binding exist. w holds the vhost, source, destination and destination type. v may be nil.
func checkEndpoints(v *topology.VHost, w []string) error {
	var absent []string
	lack := func(kind, name string) {
		absent = append(absent, fmt.Sprintf("{not_found,{resource,%s,%s,%s}}", erlang.Term(w[0]), kind, erlang.Term(name)))
	}
	if v.Exchange(w[1]) == nil {
		lack("exchange", w[1])
	}
	switch {
	case w[3] == "exchange" && v.Exchange(w[2]) == nil:
		lack("exchange", w[2])
	case w[3] == "queue" && v.Queue(w[2]) == nil:
		lack("queue", w[2])
	case w[3] != "queue" && w[3] != "exchange":
		return api.BadRequest("a binding leads to a queue or an exchange")
	}
	if len(absent) == 0 {
		return nil
	}
	const head = "{resources_missing,["
	line := head + strings.Join(absent, ",") + "]}"
	switch {
	case len(line) <= erlang.Columns:
	case len(head+absent[0]) < erlang.Columns:
		line = head + strings.Join(absent, ",\n"+strings.Repeat(" ", len(head))) + "]}"
	default:
		line = "{resources_missing,\n    [" + strings.Join(absent, ",\n     ") + "]}"
	}
	return api.BadRequest(line)
}
