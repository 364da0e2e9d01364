package management

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

func variousRoutes() []route {
	return []route{
		api.Get("/whoami", api.AnyUser, (*request).whoami, "The authenticated user"),
		api.Get("/version", api.Nobody, (*request).version, "The version of RabbitMQ that the broker behaves like"),
		api.Get("/extensions", api.AnyUser, (*request).extensions, "The parts of the web page"),
		api.Post("/login", api.Nobody, (*request).logIn, "Check the credentials in a form"),
		api.Get("/auth", api.Nobody, (*request).howToLogIn, "The login settings for the web page"),
		api.Get("/auth/attempts/{node}", api.Monitor, api.Of((*request).node, (*request).listAttempts), "Login attempts, by protocol"),
		api.Delete("/auth/attempts/{node}", api.Administrator, api.Of((*request).node, (*request).forgetAttempts), "Reset the counts of login attempts"),
		api.Get("/auth/attempts/{node}/source", api.Monitor, api.Of((*request).node, (*request).listAttemptsBySource), "Login attempts, by where they came from"),
		api.Delete("/auth/attempts/{node}/source", api.Administrator, api.Of((*request).node, (*request).forgetAttempts), "Reset the counts of login attempts"),
		api.Get("/auth/hash_password/{password}", api.Administrator, (*request).hashPasswordInPath, "The hash of a password"),
		api.Post("/auth/hash_password", api.Administrator, (*request).hashPasswordInBody, "The hash of a password, which is not shown in the URL"),
		api.Get("/warren/message-sizes", api.Monitor, (*request).messageSizes, "Size histogram of the messages published on the node"),
		api.Get("/config/effective", api.Administrator, (*request).effectiveConfig, "The node's effective configuration"),
		api.Delete("/reset", api.Administrator, (*request).reset, "Forget statistics"),
		api.Delete("/reset/{node}", api.Administrator, api.Of((*request).node, (*request).resetNode), "Reset the statistics of a node"),
		api.Get("/deprecated-features", api.AnyUser, (*request).listDeprecated, "Deprecated features"),
		api.Get("/deprecated-features/used", api.AnyUser, (*request).listUsedDeprecated, "Deprecated features that are in use"),
		api.Get("/federation-links", api.AnyUser, (*request).nothing, "Federation links: there are none"),
		api.Get("/federation-links/{vhost}", api.VHostMonitor, (*request).nothing, "Federation links: there are none"),
		api.Get("/federation-links/state/down", api.AnyUser, (*request).nothing, "Federation links that are down"),
		api.Get("/federation-links/{vhost}/state/down", api.VHostMonitor, (*request).nothing, "Federation links that are down"),
		api.Get("/shovels", api.AnyUser, (*request).nothing, "Shovels: there are none"),
		api.Get("/shovels/{vhost}", api.VHostMonitor, (*request).nothing, "Shovels: there are none"),
		api.Get("/stream/connections", api.AnyUser, (*request).nothing, "Connections with the stream protocol: there are none"),
		api.Get("/stream/publishers", api.AnyUser, (*request).nothing, "Publishers with the stream protocol: there are none"),
		api.Get("/stream/consumers", api.AnyUser, (*request).nothing, "Consumers with the stream protocol: there are none"),
		api.Get("/stream/connections/{vhost}", api.VHostMonitor, (*request).nothing, "Connections to a vhost with the stream protocol: there are none"),
		api.Get("/stream/publishers/{vhost}", api.VHostMonitor, (*request).nothing, "Publishers in a vhost with the stream protocol: there are none"),
		api.Get("/stream/publishers/{vhost}/{name}", api.VHostMonitor, (*request).nothing, "Publishers to a stream with the stream protocol: there are none"),
		api.Get("/stream/consumers/{vhost}", api.VHostMonitor, (*request).nothing, "Consumers in a vhost with the stream protocol: there are none"),
		api.Put("/stream/super-streams/{vhost}/{name}", api.VHostUser, api.WithBody((*request).putSuperStream), "Declare a super stream"),
		api.Get(referencePath, api.Nobody, (*request).openAPI, "This description"),
	}
}

func (q *request) nothing() (*api.Answer, error) { return api.OK([]any{}) }

func (q *request) whoami() (*api.Answer, error) {
	return api.OK(api.Object{"name": q.Principal.Name(), "tags": q.Principal.Tags(q.Catalog), "is_internal_user": q.Principal.InCatalog()})
}

func (q *request) version() (*api.Answer, error) { return api.OK(q.Version) }

func (q *request) extensions() (*api.Answer, error) {
	return api.OK([]api.Object{{"javascript": "dispatcher.js"}})
}

// formMax is the maximum size of the login form, in bytes.
const formMax = 64 << 10

// logIn checks the credentials in a form, as the web page sends them.
func (q *request) logIn() (*api.Answer, error) {
	data, err := q.Raw(formMax)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(data))
	if err != nil {
		return nil, api.BadRequest("the form cannot be read")
	}
	if q.Authority.WithoutBasic {
		return nil, api.Unauthorised(auth.ErrBasic.Error())
	}
	_, err = q.Authority.Password(form.Get("username"), form.Get("password"), q.Peer())
	switch {
	case errors.Is(err, auth.ErrLoopback):
		return nil, api.Unauthorised("User can only log in via localhost")
	case err != nil:
		return nil, api.Unauthorised("Not_Authorized")
	}
	return api.OK("ok")
}

// attemptsHere returns this node's login counts, after resetting them if forget is set.
func (s *Server) attemptsHere(_ context.Context, forget bool) ([]auth.Attempts, error) {
	if forget {
		s.Authority.ForgetAttempts()
	}
	return s.Authority.Attempts(), nil
}

func (q *request) listAttempts(n cluster.Node) (*api.Answer, error) {
	list, err := q.askAttempts.Of(q.Context(), n.ID, false)
	if err != nil {
		return nil, api.ErrSilent
	}
	return api.OK(api.Each(list, func(t auth.Attempts) api.Object {
		return api.Object{
			"protocol": t.Protocol, "auth_attempts": t.Succeeded + t.Failed, "auth_attempts_failed": t.Failed, "auth_attempts_succeeded": t.Succeeded,
		}
	}))
}

// listAttemptsBySource returns an empty list, like RabbitMQ without auth_attempt_source_tracking. The sources are in log.audit.
func (q *request) listAttemptsBySource(cluster.Node) (*api.Answer, error) { return q.nothing() }

func (q *request) forgetAttempts(n cluster.Node) (*api.Answer, error) {
	if _, err := q.askAttempts.Of(q.Context(), n.ID, true); err != nil {
		return nil, api.ErrSilent
	}
	return api.Done(nil)
}

// messageSizes returns the size histogram of the messages published on this node.
func (q *request) messageSizes() (*api.Answer, error) {
	sizes, list := q.Registry.Board.Flow.Sizes.Load(), []api.Object{}
	for i, n := range sizes.Buckets {
		o := api.Object{"messages": n}
		if i < len(stats.SizeLimits) {
			o["size_max"] = stats.SizeLimits[i]
		}
		list = append(list, o)
	}
	return api.OK(list)
}

func (q *request) hashPasswordInPath() (*api.Answer, error) {
	return q.hashPassword(q.Values["password"])
}

func (q *request) hashPasswordInBody() (*api.Answer, error) {
	body, err := q.Body("password")
	if err != nil {
		return nil, err
	}
	password, isText := body["password"].(string)
	if !isText {
		return nil, api.BadRequest("password must be a string")
	}
	return q.hashPassword(password)
}

// hashPassword uses the broker's configured algorithm if RabbitMQ supports it, and SHA-256 otherwise.
func (q *request) hashPassword(password string) (*api.Answer, error) {
	algorithm := q.Authority.Algorithm()
	if algorithm == auth.Argon2 {
		algorithm = auth.SHA256
	}
	hash, err := auth.Hash(algorithm, password)
	if err != nil {
		return nil, err
	}
	return api.OK(api.Object{"ok": hash})
}

func (q *request) effectiveConfig() (*api.Answer, error) {
	s := q.Server
	if s.Settings != nil {
		settings := api.Object{}
		for key, value := range s.Settings() {
			settings[key] = value
		}
		return api.OK(settings)
	}
	memory, disk := s.Limits()
	return api.OK(api.Object{
		"node": s.Node, "data_dir": s.DataDir, "vm_memory_high_watermark": memory, "disk_free_limit": disk,
		"default_queue_type": s.DefaultQueueType, "connection_max": s.MaxConnections,
	})
}

func (q *request) reset() (*api.Answer, error) { return api.Done(nil) }

func (q *request) resetNode(cluster.Node) (*api.Answer, error) { return q.reset() }

func (q *request) listDeprecated() (*api.Answer, error) {
	return q.deprecated(func(string) bool { return true })
}

// listUsedDeprecated detects only transient queues: using the other features leaves no trace.
func (q *request) listUsedDeprecated() (*api.Answer, error) {
	transient := slices.ContainsFunc(q.AllQueues(), func(one *topology.Queue) bool { return !one.Durable && !one.Exclusive })
	return q.deprecated(func(name string) bool { return transient && name == "transient_nonexcl_queues" })
}

// deprecated lists the deprecated features that asked selects.
func (q *request) deprecated(asked func(name string) bool) (*api.Answer, error) {
	list := []api.Object{}
	for _, f := range []struct{ name, phase string }{
		{"queue_master_locator", "denied_by_default"}, {"global_qos", "denied_by_default"},
		{"management_metrics_collection", "permitted_by_default"}, {"transient_nonexcl_queues", "permitted_by_default"},
		{"classic_queue_mirroring", "removed"}, {"ram_node_type", "removed"},
	} {
		if !asked(f.name) {
			continue
		}
		state := "permitted"
		if f.phase == "removed" || q.Forbidden[f.name] {
			state = "denied"
		}
		list = append(list, api.Object{
			"name": f.name, "state": state, "desc": "", "deprecation_phase": f.phase, "doc_url": "", "provided_by": "rabbit",
		})
	}
	return api.OK(api.ListOf(list))
}

// partitionsMax bounds the streams that one request declares.
const partitionsMax = 1000

var errPartitions = api.BadRequest(fmt.Sprintf("there may be 1 to %d partitions", partitionsMax))

// putSuperStream declares a stream for each partition, and a direct exchange that routes to them.
func (q *request) putSuperStream(body api.Object) (*api.Answer, error) {
	vhost, name := q.Values["vhost"], q.Values["name"]
	keys, err := partitionKeys(body)
	if err != nil {
		return nil, err
	}
	raw, isObject := body["arguments"].(api.Object)
	if !isObject {
		raw = api.Object{}
	}
	raw["x-queue-type"] = "stream"
	if _, err := q.declareExchange(vhost, name, api.Object{"durable": true, "arguments": api.Object{"x-super-stream": true}}); err != nil {
		return nil, err
	}
	for i, key := range keys {
		partition := name + "-" + key
		if _, err := q.queues.Declare(q.Request, vhost, partition, api.Object{"durable": true, "arguments": raw}); err != nil {
			return nil, err
		}
		_, err := q.makeBinding(vhost, api.Object{
			"source": name, "destination": partition, "destination_type": "queue", "routing_key": key,
			"arguments": api.Object{"x-stream-partition-order": json.Number(strconv.Itoa(i))},
		})
		if err != nil {
			return nil, err
		}
	}
	return api.Done(nil)
}

// partitionKeys returns the routing keys of a super stream: the comma-separated binding keys, or the partition numbers.
func partitionKeys(body api.Object) ([]string, error) {
	if given, isText := body["binding-keys"].(string); isText && given != "" {
		keys, err := readTags(given)
		if len(keys) > partitionsMax {
			return nil, errPartitions
		}
		return keys, err
	}
	n := int64(3)
	if given := body["partitions"]; given != nil { // a number, or a numeric string
		var err error
		if n, err = strconv.ParseInt(fmt.Sprint(given), 10, 64); err != nil {
			return nil, api.BadRequest("partitions should be a number")
		}
	}
	if n < 1 || n > partitionsMax {
		return nil, errPartitions
	}
	keys := make([]string, n)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	return keys, nil
}
