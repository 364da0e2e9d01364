package topology

import (
	"context"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// PutUser applies change to a user's record, creating the user if necessary.
func (e *Editor) PutUser(ctx context.Context, name string, change func(*UserRecord) error) (created bool, err error) {
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		k := key(sectionUser, name)
		u := c.User(name)
		created = u == nil
		var record UserRecord
		guard := meta.Guard{Key: k}
		if u != nil {
			record, guard.Revision = u.UserRecord, u.Revision
			record.Limits = copyLimits(u.Limits)
		}
		if err := change(&record); err != nil {
			return meta.Txn{}, err
		}
		return putIf(k, &record, guard), nil
	})
	return created, err
}

// guard returns a guard that holds while the user is unchanged.
func (u *User) guard() meta.Guard {
	return meta.Guard{Key: key(sectionUser, u.Name), Revision: u.Revision}
}

// DeleteUser removes a user and all its permissions. existed reports whether there was one.
func (e *Editor) DeleteUser(ctx context.Context, name string) (existed bool, err error) {
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		u := c.User(name)
		existed = u != nil
		if !existed {
			return absentPlan(key(sectionUser, name)), nil
		}
		txn := meta.Txn{Guards: []meta.Guard{u.guard()}, Ops: []meta.Op{drop(key(sectionUser, name))}}
		for v := range c.VHosts {
			if v.Permission(name) != nil {
				txn.Ops = append(txn.Ops, drop(key(sectionPermission, v.Name, name)))
			}
			for _, p := range v.TopicPermissionsOf(name) {
				txn.Ops = append(txn.Ops, drop(key(sectionTopic, v.Name, name, p.Exchange)))
			}
		}
		return txn, nil
	})
	return existed, err
}

// ErrNoVHostOrUser is returned for a permission whose vhost or user does not exist.
var ErrNoVHostOrUser = &protocol.Error{Code: protocol.CodeNotFound, Text: "vhost_or_user_not_found"}

// ErrNoExchange is returned for a topic permission whose exchange does not exist.
var ErrNoExchange = &protocol.Error{Code: protocol.CodeNotFound, Text: "no_such_exchange"}

// PutPermission sets a user's permissions in a vhost. It rejects invalid patterns.
func (e *Editor) PutPermission(ctx context.Context, vhost, user, configure, write, read string) (created bool, err error) {
	if err := e.checkRights(vhost, user, configure, write, read); err != nil {
		return false, err
	}
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v, u := c.VHost(vhost), c.User(user)
		if v == nil || u == nil {
			return meta.Txn{}, ErrNoVHostOrUser
		}
		created = v.Permission(user) == nil
		return putIf(key(sectionPermission, vhost, user), &permissionRecord{configure, write, read}, v.guard(), u.guard()), nil
	})
	return created, err
}

// DeletePermission revokes a user's permissions in a vhost. existed reports whether there were any.
func (e *Editor) DeletePermission(ctx context.Context, vhost, user string) (existed bool, err error) {
	return e.deleteKey(ctx, key(sectionPermission, vhost, user), func(c *Catalog) bool {
		v := c.VHost(vhost)
		return v != nil && v.Permission(user) != nil
	})
}

// PutTopicPermission restricts the routing keys that a user may use with an exchange of a vhost.
func (e *Editor) PutTopicPermission(ctx context.Context, vhost, user, exchange, write, read string) (created bool, err error) {
	return e.putTopicPermission(ctx, vhost, user, exchange, topicRecord{write, read}, true)
}

// RestoreTopicPermission is like PutTopicPermission, but the exchange need not exist: a topic permission outlives its exchange.
func (e *Editor) RestoreTopicPermission(ctx context.Context, vhost, user, exchange, write, read string) error {
	_, err := e.putTopicPermission(ctx, vhost, user, exchange, topicRecord{write, read}, false)
	return err
}

func (e *Editor) putTopicPermission(ctx context.Context, vhost, user, exchange string, r topicRecord, needsExchange bool) (created bool, err error) {
	names := TopicPermission{VHost: vhost, User: user}
	for _, text := range []string{r.Write, r.Read} {
		if _, err := pattern.Compile(names.filled(text)); err != nil { // as it will be used, with the variables substituted
			return false, &pattern.Error{Pattern: text, Err: err}
		}
	}
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v, u := c.VHost(vhost), c.User(user)
		if v == nil || u == nil {
			return meta.Txn{}, ErrNoVHostOrUser
		}
		if needsExchange && v.Exchange(exchange) == nil {
			return meta.Txn{}, ErrNoExchange
		}
		created = v.TopicPermission(user, exchange) == nil
		return putIf(key(sectionTopic, vhost, user, exchange), &r, v.guard(), u.guard()), nil
	})
	return created, err
}

// DeleteTopicPermissions removes a user's topic permission for one exchange or, if exchange is nil, for all in the vhost. existed reports
// whether there was any.
func (e *Editor) DeleteTopicPermissions(ctx context.Context, vhost, user string, exchange *string) (existed bool, err error) {
	err = e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		var txn meta.Txn
		if v := c.VHost(vhost); v != nil {
			for _, p := range v.TopicPermissionsOf(user) {
				if exchange == nil || *exchange == p.Exchange {
					txn.Ops = append(txn.Ops, drop(key(sectionTopic, vhost, user, p.Exchange)))
				}
			}
		}
		existed = len(txn.Ops) > 0
		return txn, nil
	})
	return existed, err
}

// userLimits are the limits a user may have.
var userLimits = append([]string{"max-connections", "max-channels"}, OwnLimits()...)

// SetLimits sets limits of a user, whose values are decoded JSON. Other limits stay.
func (r *UserRecord) SetLimits(limits map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		n, fault := readLimit(userLimits, name, limits[name], "user-limits")
		if fault != "" {
			return &protocol.Error{Code: protocol.CodePreconditionFailed, Text: fault}
		}
		if r.Limits == nil {
			r.Limits = map[string]int64{}
		}
		r.Limits[name] = n
	}
	return nil
}

// SetUserLimits sets all of the given limits of a user, or none; their values are decoded JSON.
func (e *Editor) SetUserLimits(ctx context.Context, user string, limits map[string]any) error {
	return e.ChangeUser(ctx, user, func(r *UserRecord) error { return r.SetLimits(limits) })
}

// SetUserLimit sets one limit of a user; value is decoded JSON.
func (e *Editor) SetUserLimit(ctx context.Context, user, limit string, value any) error {
	return e.SetUserLimits(ctx, user, map[string]any{limit: value})
}

// ClearUserLimit removes a limit. An unset limit is not an error.
func (e *Editor) ClearUserLimit(ctx context.Context, user, limit string) error {
	return e.ChangeUser(ctx, user, func(r *UserRecord) error {
		delete(r.Limits, limit)
		return nil
	})
}

// ErrNoUser is returned for a change of a user that does not exist.
var ErrNoUser = &protocol.Error{Code: protocol.CodeNotFound, Text: "no_such_user"}

// ChangeUser is PutUser for a user that has to exist.
func (e *Editor) ChangeUser(ctx context.Context, user string, change func(*UserRecord) error) error {
	_, err := e.PutUser(ctx, user, func(r *UserRecord) error {
		if r.Limits == nil { // PutUser allocates the map for an existing user
			return ErrNoUser
		}
		return change(r)
	})
	return err
}
