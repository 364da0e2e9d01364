package management

import (
	"errors"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology"
)

func permissionRoutes() []route {
	list, listTopics := listRights(permissionsOf), listRights(topicPermissionsOf)
	getTopics, deleteTopics := api.Of(someRights(topicPermissionsOf), (*request).getTopicPermissions), api.Of(someRights(topicPermissionsOf), (*request).deleteTopicPermissions)
	putTopic := api.WithBody((*request).putTopicPermission, "exchange", "write", "read")
	return []route{
		api.Get("/permissions", api.Administrator, list, "The permissions of all users"),
		api.Get("/permissions/{vhost}/{user}", api.Administrator, api.Of(someRights(permissionsOf), (*request).getPermission), "A user's permissions in a vhost"),
		api.Put("/permissions/{vhost}/{user}", api.Administrator, api.WithBody((*request).putPermission, "configure", "write", "read"), "Set a user's permissions in a vhost"),
		api.Delete("/permissions/{vhost}/{user}", api.Administrator, (*request).deletePermission, "Remove a user's permissions in a vhost"),
		api.Get("/topic-permissions", api.Administrator, listTopics, "The topic permissions of all users"),
		api.Get("/topic-permissions/{vhost}/{user}", api.Administrator, getTopics, "A user's topic permissions in a vhost"),
		api.Put("/topic-permissions/{vhost}/{user}", api.Administrator, putTopic, "Set a topic permission"),
		api.Delete("/topic-permissions/{vhost}/{user}", api.Administrator, deleteTopics, "Widen them again"),
		api.Get("/topic-permissions/{vhost}/{user}/{exchange}", api.Administrator, getTopics, "A user's topic permissions in a vhost; the exchange in the path is ignored"),
		api.Put("/topic-permissions/{vhost}/{user}/{exchange}", api.Administrator, putTopic, "Set a topic permission; the exchange in the path is ignored"),
		api.Delete("/topic-permissions/{vhost}/{user}/{exchange}", api.Administrator, deleteTopics, "Remove a user's topic permission for one exchange"),
		api.Get("/vhosts/{vhost}/permissions", api.Administrator, list, "The permissions in a vhost"),
		api.Get("/vhosts/{vhost}/topic-permissions", api.Administrator, listTopics, "The topic permissions of a vhost"),
		api.Get("/users/{user}/permissions", api.Administrator, list, "A user's permissions, by vhost"),
		api.Get("/users/{user}/topic-permissions", api.Administrator, listTopics, "A user's topic permissions"),
	}
}

// rightsIn returns the permissions or topic permissions in a vhost: of one user, or of all users if user is nil.
type rightsIn func(v *topology.VHost, user *string) []api.Object

func permissionsOf(v *topology.VHost, user *string) []api.Object {
	var list []*topology.Permission
	if user == nil {
		list = slices.Collect(v.Permissions)
	} else if p := v.Permission(*user); p != nil {
		list = append(list, p)
	}
	return api.Each(list, func(p *topology.Permission) api.Object {
		return api.Object{"user": p.User, "vhost": p.VHost, "configure": p.Configure.String(), "write": p.Write.String(), "read": p.Read.String()}
	})
}

func topicPermissionsOf(v *topology.VHost, user *string) []api.Object {
	var list []*topology.TopicPermission
	if user == nil {
		list = slices.Collect(v.TopicPermissions)
	} else {
		list = v.TopicPermissionsOf(*user)
	}
	return api.Each(list, func(p *topology.TopicPermission) api.Object {
		return api.Object{"user": p.User, "vhost": p.VHost, "exchange": p.Exchange, "write": p.Write, "read": p.Read}
	})
}

// rights returns permissions or topic permissions, filtered by the vhost and the user in the path, if it has them.
func (q *request) rights(of rightsIn) []api.Object {
	var user *string
	if name, ofUser := q.Values["user"]; ofUser {
		user = &name
	}
	vhost, inVHost := q.Values["vhost"]
	all := []api.Object{}
	for v := range q.Catalog.VHosts {
		if !inVHost || v.Name == vhost {
			all = append(all, of(v, user)...)
		}
	}
	return all
}

// listRights returns a handler that lists permissions. The vhost and the user in the path must exist.
func listRights(of rightsIn) func(*request) (*api.Answer, error) {
	return func(q *request) (*api.Answer, error) {
		vhost, inVHost := q.Values["vhost"]
		user, ofUser := q.Values["user"]
		if inVHost && q.Catalog.VHost(vhost) == nil || ofUser && q.Catalog.User(user) == nil {
			return nil, api.ErrNotFound
		}
		return api.OK(api.ListOf(q.rights(of)))
	}
}

// someRights finds the permissions of the user and the vhost in the path, and fails if there are none. It returns the topic permissions for
// all exchanges, even if the path names one.
func someRights(of rightsIn) func(*request) ([]api.Object, error) {
	return func(q *request) ([]api.Object, error) {
		if found := q.rights(of); len(found) > 0 {
			return found, nil
		}
		return nil, api.ErrNotFound
	}
}

func (q *request) getPermission(found []api.Object) (*api.Answer, error) { return api.OK(found[0]) }

// texts reads required string fields of an object. lacks returns the error reason for a missing one.
func texts(o api.Object, keys []string, lacks func(key string) any) ([]string, error) {
	list := make([]string, len(keys))
	for i, key := range keys {
		text, isText := o[key].(string)
		if !isText {
			return nil, api.BadRequest(lacks(key))
		}
		list[i] = text
	}
	return list, nil
}

// patterns reads required patterns from a request body.
func patterns(body api.Object, names ...string) ([]string, error) {
	return texts(body, names, func(name string) any { return []any{"not_string", name} })
}

func (q *request) putPermission(body api.Object) (*api.Answer, error) {
	p, err := patterns(body, "configure", "write", "read")
	if err != nil {
		return nil, err
	}
	created, err := q.Editor.PutPermission(q.Context(), q.Values["vhost"], q.Values["user"], p[0], p[1], p[2])
	return api.Created(created, missingAsBadRequest(err))
}

// missingAsBadRequest turns a missing vhost or user into a bad request, as RabbitMQ does.
func missingAsBadRequest(err error) error {
	if errors.Is(err, topology.ErrNoVHostOrUser) {
		return api.BadRequest(topology.ErrNoVHostOrUser.Text)
	}
	return err
}

func (q *request) deletePermission() (*api.Answer, error) {
	return api.Removed(q.Editor.DeletePermission(q.Context(), q.Values["vhost"], q.Values["user"]))
}

func (q *request) getTopicPermissions(found []api.Object) (*api.Answer, error) {
	return api.OK(api.ListOf(found))
}

func (q *request) putTopicPermission(body api.Object) (*api.Answer, error) {
	p, err := patterns(body, "exchange", "write", "read")
	if err != nil {
		return nil, err
	}
	had := len(q.rights(topicPermissionsOf)) > 0
	_, err = q.Editor.PutTopicPermission(q.Context(), q.Values["vhost"], q.Values["user"], p[0], p[1], p[2])
	var pattern *pattern.Error
	switch {
	case errors.Is(err, topology.ErrNoExchange):
		return nil, api.BadRequest([]any{topology.ErrNoExchange.Text, p[0]})
	case errors.As(err, &pattern):
		reason, at := pattern.Describe()
		return nil, api.BadRequest([]any{"invalid_regexp", pattern.Pattern, []any{[]rune(reason), at}})
	}
	return api.Created(!had, missingAsBadRequest(err))
}

// deleteTopicPermissions revokes topic permissions. It succeeds if the exchange has none.
func (q *request) deleteTopicPermissions([]api.Object) (*api.Answer, error) {
	var only *string
	if exchange, given := q.Values["exchange"]; given {
		only = &exchange
	}
	_, err := q.Editor.DeleteTopicPermissions(q.Context(), q.Values["vhost"], q.Values["user"], only)
	return api.Done(err)
}
