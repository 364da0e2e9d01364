package management

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

func vhostRoutes() []route {
	return []route{
		api.Get("/vhosts", api.AnyUser, (*request).listVHosts, "The vhosts that the user may see"),
		api.Get("/vhosts/{vhost}", api.Administrator, api.Of((*request).vhost, (*request).getVHost), "A vhost"),
		api.Put("/vhosts/{vhost}", api.Administrator, api.WithBody((*request).putVHost), "Make or change a vhost"),
		api.Delete("/vhosts/{vhost}", api.Administrator, (*request).deleteVHost, "Delete a vhost and all that is in it"),
		api.Post("/vhosts/{vhost}/deletion/protection", api.Administrator, (*request).protectVHost, "Protect a vhost from deletion"),
		api.Delete("/vhosts/{vhost}/deletion/protection", api.Administrator, api.Of((*request).vhost, (*request).unprotectVHost), "Remove a vhost's protection from deletion"),
		api.Get("/vhosts/{vhost}/key", api.Administrator, api.Of((*request).vhost, (*request).getVHostKey), "Progress of re-encrypting a vhost's messages with its newest key"),
		api.Post("/vhosts/{vhost}/key", api.Administrator, (*request).renewVHostKey, "Give an encrypted vhost a new key"),
		api.Post("/vhosts/{vhost}/start/{node}", api.Administrator, (*request).startVHost, "Start a vhost on a node"),
	}
}

func (q *request) listVHosts() (*api.Answer, error) {
	name := func(v *topology.VHost) string { return v.Name }
	return api.OK(api.NewList(q.Visible(api.VHostMonitor), name, q.vhostObjects).Pages())
}

// vhost finds the vhost of the path.
func (q *request) vhost() (*topology.VHost, error) {
	return api.Found(q.Catalog.VHost(q.Values["vhost"]))
}

func (q *request) getVHost(v *topology.VHost) (*api.Answer, error) {
	return api.OK(q.vhostObjects([]*topology.VHost{v})[0])
}

// vhostObjects describes vhosts, with the statistics of all nodes.
func (q *request) vhostObjects(vhosts []*topology.VHost) []api.Object {
	out := api.Each(vhosts, q.vhostObject)
	q.history.AddVHosts(q.Request, out, vhosts)
	return out
}

func (q *request) vhostObject(v *topology.VHost) api.Object {
	queueType, tags := cmp.Or(v.DefaultQueueType, q.DefaultQueueType), notNil(v.Tags)
	state := api.Object{}
	for _, n := range q.Nodes.Nodes() {
		state[n.Name] = map[bool]string{true: "running", false: "nodedown"}[n.Alive]
	}
	if q.Keys.IsClosed(v) {
		state[q.Node] = "stopped"
	}
	metadata := api.Object{"description": v.Description, "tags": tags, "default_queue_type": queueType}
	if v.Protected {
		metadata["protected_from_deletion"] = true
	}
	o := api.Object{
		"name": v.Name, "description": v.Description, "tags": tags, "default_queue_type": queueType,
		"protected_from_deletion": v.Protected, "tracing": v.Tracing,
		"cluster_state": state, "metadata": metadata,
	}
	if v.Encrypted() {
		o["encrypted"] = true
	}
	return o
}

func (q *request) putVHost(body api.Object) (*api.Answer, error) {
	if err := checkEncryptionKey(body); err != nil {
		return nil, err
	}
	delete(body, "metadata") // only definitions files use this key
	if body["default_queue_type"] == nil {
		body["default_queue_type"] = body["defaultqueuetype"] // its old name
	}
	if body["default_queue_type"] == "" { // in definitions it means none, as in RabbitMQ
		return nil, api.BadRequest("default_queue_type must not be an empty string")
	}
	return api.Created(q.setVHost(q.Values["vhost"], body))
}

// setVHost creates or updates a vhost from its JSON description. The creator of a new vhost gets full permissions in it.
func (q *request) setVHost(name string, body api.Object) (created bool, err error) {
	change, err := readVHost(body)
	if err != nil {
		return false, err
	}
	created, err = q.Editor.PutVHost(q.Context(), name, change)
	if err == nil && created && q.isCatalogUser() {
		_, err = q.Editor.PutPermission(q.Context(), name, q.Principal.Name(), ".*", ".*", ".*")
	}
	return created, err
}

// readVHost reads a vhost's settings from the body's "metadata" object, or else from the body itself. Omitted settings are reset to their
// defaults, except for tracing, deletion protection and encryption.
func readVHost(body api.Object) (change func(*topology.VHostRecord), err error) {
	inner, _ := body["metadata"].(api.Object)
	field := func(key string) any {
		if value, given := inner[key]; given {
			return value
		}
		return body[key]
	}
	queueType, err := readQueueType(field("default_queue_type"))
	if err != nil {
		return nil, err
	}
	description, _ := field("description").(string)
	tags, err := readTags(field("tags"))
	if err != nil {
		return nil, err
	}
	saysTracing := body
	if _, given := body["tracing"]; !given {
		saysTracing = inner // where an export puts it
	}
	tracing, wrong := api.Flag(saysTracing, "tracing")
	saysProtected := inner
	if _, given := body["protected_from_deletion"]; given { // where GET shows it
		saysProtected = body
	}
	protected, wrong2 := api.Flag(saysProtected, "protected_from_deletion")
	encrypted, wrong3 := api.Flag(body, "encrypted")
	if err := cmp.Or(wrong, wrong2, wrong3, checkEncryptionKey(body)); err != nil {
		return nil, err
	}
	_, traced := saysTracing["tracing"]
	_, mayLift := inner["protected_from_deletion"] // as in RabbitMQ, only definitions do: a client may write back an older GET
	_, decided := body["encrypted"]
	return func(r *topology.VHostRecord) {
		r.Description, r.Tags, r.DefaultQueueType = description, tags, queueType
		if traced {
			r.Tracing = tracing
		}
		if protected || mayLift {
			r.Protected = protected
		}
		if decided {
			r.Encrypt = &encrypted
		}
	}, nil
}

// checkEncryptionKey refuses what seems to ask for encryption and would be ignored, as other unknown keys are.
func checkEncryptionKey(body api.Object) error {
	inner, _ := body["metadata"].(api.Object)
	for place, o := range []api.Object{body, inner} {
		for key := range o {
			if strings.HasPrefix(strings.ToLower(key), "encrypt") && (key != "encrypted" || place > 0) {
				return api.BadRequest(strconv.Quote(key) + ` would encrypt nothing: write "encrypted": true, outside "metadata"`)
			}
		}
	}
	return nil
}

// readQueueType reads the default queue type of a vhost; "" is none.
func readQueueType(value any) (string, error) {
	name, isText := value.(string)
	switch {
	case value == nil, name == "undefined":
		return "", nil
	case !isText:
		return "", api.BadRequest(erlang.Term(value) + " is not a valid default_queue_type value")
	}
	for short, module := range check.QueueTypes {
		if name == module {
			return short, nil
		}
	}
	return name, nil
}

// readTags reads tags from a list or a comma-separated string.
func readTags(value any) (tags []string, err error) {
	tags = []string{}
	switch v := value.(type) {
	case nil:
		return tags, nil
	case string:
		for tag := range strings.SplitSeq(v, ",") {
			if tag = strings.TrimSpace(tag); tag != "" {
				tags = append(tags, tag)
			}
		}
		return tags, nil
	case []any:
		for _, element := range v {
			tag, isText := element.(string)
			if !isText {
				return nil, api.BadRequest("tags should be strings")
			}
			tags = append(tags, strings.TrimSpace(tag))
		}
		return tags, nil
	}
	return nil, api.BadRequest("tags should be a list, or words between commas")
}

func (q *request) deleteVHost() (*api.Answer, error) {
	name := q.Values["vhost"]
	if v := q.Catalog.VHost(name); v != nil && v.Protected {
		return nil, &api.Failure{
			Status: http.StatusPreconditionFailed, Kind: "precondition_failed",
			Reason: fmt.Sprintf("Refusing to delete virtual host '%s' because it is protected from deletion", name),
		}
	}
	return api.Removed(q.Editor.DeleteVHost(q.Context(), name))
}

func (q *request) protectVHost() (*api.Answer, error) {
	name := q.Values["vhost"]
	if q.Catalog.VHost(name) == nil {
		return nil, api.Missing(fmt.Sprintf("Cannot enable deletion protection of virtual host '%s' because it does not exist", name))
	}
	return api.Done(q.Editor.ProtectVHost(q.Context(), name, true))
}

func (q *request) unprotectVHost(v *topology.VHost) (*api.Answer, error) {
	return api.Done(q.Editor.ProtectVHost(q.Context(), v.Name, false))
}

// startVHost has nothing to start: a vhost runs as long as the node does.
func (q *request) startVHost() (*api.Answer, error) {
	node, name := q.Values["node"], q.Values["vhost"]
	if _, is := q.Named(node); !is {
		return nil, api.BadRequest("Unknown node: " + node)
	}
	if q.Catalog.VHost(name) == nil {
		return nil, api.BadRequest(fmt.Sprintf("Request to node %s failed with {no_such_vhost,%s}", node, erlang.Term(name)))
	}
	return api.Done(nil)
}

func (s *Server) resealingHere(_ context.Context, vhost string) (cluster.Resealing, error) {
	p := s.Resealed(vhost)
	p.Node = s.Node
	return p, nil
}

// renewVHostKey creates a new key, with which messages are sealed from then on.
func (q *request) renewVHostKey() (*api.Answer, error) {
	return api.Done(q.Editor.RenewVHostKey(q.Context(), q.Values["vhost"]))
}

// getVHostKey returns the number of keys of a vhost, and each node's progress in resealing with the newest.
func (q *request) getVHostKey(v *topology.VHost) (*api.Answer, error) {
	if !v.Encrypted() {
		return nil, protocol.PreconditionFailed("vhost '%s' is not encrypted", v.Name)
	}
	answers := q.askResealing.All(q.Context(), v.Name)
	nodes := api.Each(q.Nodes.Nodes(), func(n cluster.Node) cluster.Resealing {
		return cmp.Or(answers[n.ID], cluster.Resealing{Node: n.Name, Silent: true})
	})
	return api.OK(api.Object{"keys": len(v.Keys), "nodes": nodes})
}
