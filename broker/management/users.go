package management

import (
	"cmp"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology"
)

func userRoutes() []route {
	return []route{
		api.Get("/users", api.Administrator, (*request).listUsers, "All users"),
		api.Get("/users/without-permissions", api.Administrator, (*request).listIdleUsers, "Users without permissions in any vhost"),
		api.Post("/users/bulk-delete", api.Administrator, api.WithBody((*request).deleteUsers, "users"), "Delete several users"),
		api.Get("/users/{user}", api.Administrator, api.Of((*request).user, (*request).getUser), "A user"),
		api.Put("/users/{user}", api.Administrator, api.WithBody((*request).putUser), "Make or change a user; with ?only=tags or ?only=password, change that alone"),
		api.Delete("/users/{user}", api.Administrator, (*request).deleteUser, "Delete a user"),
		api.Get("/user-limits", api.Administrator, (*request).listUserLimits, "The limits of all users"),
		api.Get("/user-limits/{user}", api.OwnUser, api.Of((*request).user, (*request).getUserLimits), "The limits of a user"),
		api.Put("/user-limits/{user}/{limit}", api.Administrator, api.WithBody((*request).putUserLimit, "value"), "Set a limit of a user"),
		api.Delete("/user-limits/{user}/{limit}", api.Administrator, (*request).deleteUserLimit, "Remove a limit of a user"),
	}
}

func userObject(u *topology.User) api.Object {
	return api.Object{"name": u.Name, "password_hash": u.PasswordHash, "hashing_algorithm": u.Algorithm, "tags": notNil(u.Tags), "limits": notNilLimits(u.Limits)}
}

func (q *request) listUsers() (*api.Answer, error) {
	return api.OK(api.ListOf(api.Each(slices.Collect(q.Catalog.Users), userObject)).Pages())
}

func (q *request) listIdleUsers() (*api.Answer, error) {
	var idle []api.Object
	permitted := map[string]bool{}
	for v := range q.Catalog.VHosts {
		for p := range v.Permissions {
			permitted[p.User] = true
		}
	}
	for u := range q.Catalog.Users {
		if !permitted[u.Name] {
			idle = append(idle, userObject(u))
		}
	}
	return api.OK(api.ListOf(idle).Pages())
}

// user finds the user of the path.
func (q *request) user() (*topology.User, error) { return api.Found(q.Catalog.User(q.Values["user"])) }

func (q *request) getUser(u *topology.User) (*api.Answer, error) { return api.OK(userObject(u)) }

// protects reports whether a user has the tag "protected", so that only the local operator may change or delete it. It uses the newest
// Catalog, because the request body may have taken a long time to arrive.
func (q *request) protects(user string) bool { return q.protectsIn(q.Editor.Catalog(), user) }

func (q *request) protectsIn(c *topology.Catalog, user string) bool {
	u := c.User(user)
	return u != nil && u.HasTag("protected") && !q.Principal.IsOperator()
}

var errProtected = api.BadRequest("Protected users cannot be modified via the HTTP API")

func (q *request) putUser(body api.Object) (*api.Answer, error) {
	if q.protects(q.Values["user"]) {
		return nil, errProtected
	}
	if only := q.HTTP.URL.Query().Get("only"); only != "" {
		return api.Done(q.changeOnly(only, body))
	}
	first, err := q.readFirstPermissions(body["permissions"])
	if err != nil {
		return nil, err
	}
	created, err := q.setUser(q.Values["user"], body)
	for vhost, p := range first {
		if created && err == nil {
			_, err = q.Editor.PutPermission(q.Context(), vhost, q.Values["user"], p[0], p[1], p[2])
		}
	}
	return api.Created(created, err)
}

// changeOnly takes the tags or the password of an existing user from body, so that it undoes no change that was made meanwhile to the other.
func (q *request) changeOnly(part string, body api.Object) error {
	change, err := readUser(body, q.Authority)
	if err != nil {
		return err
	}
	return q.Editor.ChangeUser(q.Context(), q.Values["user"], func(r *topology.UserRecord) error {
		var wish topology.UserRecord
		err := change(&wish)
		switch part {
		case "tags":
			r.Tags = wish.Tags
		case "password":
			r.PasswordHash, r.Algorithm = wish.PasswordHash, wish.Algorithm
		default:
			return api.BadRequest("only should be tags or password")
		}
		return err
	})
}

// setUser creates or updates a user from its JSON description. If any of it is refused, nothing changes.
func (q *request) setUser(name string, body api.Object) (created bool, err error) {
	change, err := readUser(body, q.Authority)
	if err != nil {
		return false, err
	}
	limits, err := readLimits(body)
	if err != nil {
		return false, err
	}
	return q.Editor.PutUser(q.Context(), name, func(r *topology.UserRecord) error { return cmp.Or(change(r), r.SetLimits(limits)) })
}

// readFirstPermissions reads the initial permissions of a new user: configure, write and read, by vhost. They are validated up front,
// because a retry would find that the user exists and set none.
func (q *request) readFirstPermissions(value any) (map[string][]string, error) {
	byVHost, isObject := api.OrNone(value)
	if !isObject {
		return nil, api.BadRequest("permissions should be an object")
	}
	first := map[string][]string{}
	for vhost, given := range byVHost {
		o, _ := given.(api.Object)
		p, err := patterns(o, "configure", "write", "read")
		if err != nil {
			return nil, err
		}
		if q.Editor.Catalog().VHost(vhost) == nil {
			return nil, api.BadRequest([]any{"no_such_vhost", vhost})
		}
		for _, text := range p {
			if _, err := pattern.Compile(text); err != nil {
				return nil, &pattern.Error{Pattern: text, Err: err}
			}
		}
		first[vhost] = p
	}
	return first, nil
}

// readLimits returns the limits that come with a user.
func readLimits(user api.Object) (api.Object, error) {
	limits, isObject := api.OrNone(user["limits"])
	if !isObject {
		return nil, api.BadRequest("limits should be an object")
	}
	return limits, nil
}

// readUser reads a user's description: tags, and a password, a password hash, or neither for a user without password login. a supplies the
// default hashing algorithm and the password validation.
func readUser(body api.Object, a *auth.Authority) (change func(*topology.UserRecord) error, err error) {
	tagsGiven, given := body["tags"]
	if legacy, isFlag := body["administrator"].(bool); !given && isFlag {
		given = true
		if legacy {
			tagsGiven = api.TagAdministrator
		}
	}
	if !given {
		return nil, api.BadRequest("tags_not_present")
	}
	tags, err := readTags(tagsGiven)
	if err != nil {
		return nil, err
	}
	hash, algorithm, err := readPassword(body, a)
	if err != nil {
		return nil, err
	}
	return func(r *topology.UserRecord) error {
		r.Tags, r.PasswordHash, r.Algorithm = tags, hash, algorithm
		return nil
	}, nil
}

func readPassword(body api.Object, a *auth.Authority) (hash, algorithm string, err error) {
	secret, hasPassword := body["password"]
	stored, hasHash := body["password_hash"]
	fallback := a.Algorithm()
	if hash, isText := stored.(string); isText {
		fallback = auth.AlgorithmOf(hash)
	}
	if algorithm, err = api.Text(body, "hashing_algorithm", fallback); err != nil {
		return "", "", err
	}
	password, isText := secret.(string)
	switch {
	case hasPassword && hasHash:
		return "", "", api.BadRequest("both_password_and_password_hash_are_provided")
	case hasPassword && !isText:
		return "", "", api.BadRequest("password should be a string")
	case hasHash:
		hash, isText := stored.(string)
		if _, err := base64.StdEncoding.DecodeString(hash); !isText || err != nil {
			return "", "", api.BadRequest([]any{"not_base64", stored})
		}
		return hash, algorithm, nil
	case password == "":
		return "", auth.SHA256, nil
	}
	if a.Validate != nil {
		if err := a.Validate(password); err != nil {
			return "", "", api.BadRequest(err.Error())
		}
	}
	if !auth.Known(algorithm) {
		algorithm = a.Algorithm()
	}
	hash, err = auth.Hash(algorithm, password)
	return hash, algorithm, err
}

func (q *request) deleteUser() (*api.Answer, error) {
	if q.protects(q.Values["user"]) {
		return nil, errProtected
	}
	return api.Removed(q.Editor.DeleteUser(q.Context(), q.Values["user"]))
}

func (q *request) deleteUsers(body api.Object) (*api.Answer, error) {
	names, isList := body["users"].([]any)
	if !isList {
		return nil, api.BadRequest("users should be a list")
	}
	for _, name := range names {
		user, isText := name.(string)
		if !isText {
			return nil, api.BadRequest("users should be a list of names")
		}
		if q.protects(user) {
			continue
		}
		if _, err := q.Editor.DeleteUser(q.Context(), user); err != nil {
			return nil, err
		}
	}
	return api.Done(nil)
}

func (q *request) listUserLimits() (*api.Answer, error) {
	all := []api.Object{}
	for u := range q.Catalog.Users {
		if len(u.Limits) > 0 {
			all = append(all, api.Object{"user": u.Name, "value": u.Limits})
		}
	}
	return api.OK(api.ListOf(all))
}

func (q *request) getUserLimits(u *topology.User) (*api.Answer, error) {
	if len(u.Limits) == 0 {
		return api.OK([]any{})
	}
	return api.OK(api.ListOf([]api.Object{{"user": u.Name, "value": u.Limits}}))
}

func (q *request) putUserLimit(body api.Object) (*api.Answer, error) {
	err := q.Editor.SetUserLimit(q.Context(), q.Values["user"], q.Values["limit"], body["value"])
	if errors.Is(err, topology.ErrNoUser) {
		return nil, api.BadRequest([]any{"no_such_user", q.Values["user"]})
	}
	return api.Done(err)
}

func (q *request) deleteUserLimit() (*api.Answer, error) {
	err := q.Editor.ClearUserLimit(q.Context(), q.Values["user"], q.Values["limit"])
	if errors.Is(err, topology.ErrNoUser) {
		return nil, api.ErrNoVHost // RabbitMQ's error for this case
	}
	return api.Done(err)
}
