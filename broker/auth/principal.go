package auth

import (
	"errors"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Principal is an authenticated user.
type Principal struct {
	user     string
	operator bool
	opened   Opened
	rights   *rights // nil: the Catalog alone decides
	checked  int64   // revision of the Catalog that authenticated the user; 0: none did
}

// System is the broker itself, which may do everything.
var System = topology.Unlimited("rmq-internal")

// Name is the user's name.
func (p Principal) Name() string { return p.user }

// replaced reports whether the user was deleted since the login, and another has the name. The login gets none of that one's rights.
func (p Principal) replaced(c *topology.Catalog) bool {
	return p.checked != 0 && c.User(p.user).NewerThan(p.checked)
}

// Opened lists which of the exchanges that report on all vhosts the operator has enabled, as is required in RabbitMQ. Permissions govern
// reading from an enabled one; the others are restricted to administrators.
type Opened struct{ Events, Log bool }

func (o Opened) hides(exchange string) bool {
	return exchange == "amq.rabbitmq.event" && !o.Events || exchange == "amq.rabbitmq.log" && !o.Log
}

// Authorize returns an error if the user may not perform the operation on a resource of the vhost; kind is "queue" or "exchange".
func (p Principal) Authorize(c *topology.Catalog, vhost string, o topology.Operation, kind, name string) *protocol.Error {
	if p.operator {
		return nil
	}
	if kind == "exchange" && name == "" {
		name = "amq.default"
	}
	hidden := kind == "exchange" && o == topology.Read && p.opened.hides(name) && !p.HasTag(c, "administrator")
	err := ErrRefused
	if v := c.VHost(vhost); !hidden && v != nil && !p.replaced(c) {
		if p.InCatalog() {
			if v.Permission(p.user).Permits(o, name) {
				return nil
			}
		} else if err = p.rights.ask(Question{VHost: vhost, Resource: kind, Name: name, Permission: o.String()}); err == nil {
			return nil
		}
	}
	return protocol.AccessRefused("%s access to %s '%s' in vhost '%s' refused for user '%s'%s", o, kind, name, vhost, p.user, reasonSuffix(err))
}

// reasonSuffix returns the reason that is appended to an access error, if any.
func reasonSuffix(err error) string {
	switch denied, is := errors.AsType[*Denied](err); {
	case is:
		return ": " + denied.Reason
	case errors.Is(err, ErrRefused):
		return ""
	}
	return ": the back end that knows gives no answer"
}

// AuthorizeAny returns an error unless the user has some permission on the resource.
func (p Principal) AuthorizeAny(c *topology.Catalog, vhost, kind, name string) *protocol.Error {
	if p.Authorize(c, vhost, topology.Write, kind, name) == nil || p.Authorize(c, vhost, topology.Read, kind, name) == nil {
		return nil
	}
	return p.Authorize(c, vhost, topology.Configure, kind, name)
}

// AuthorizeTopic returns an error if the user may not use the routing key with a topic exchange. Without a topic permission for the
// exchange, every key is allowed.
func (p Principal) AuthorizeTopic(c *topology.Catalog, vhost string, o topology.Operation, exchange, routingKey string) *protocol.Error {
	v := c.VHost(vhost)
	if v == nil || p.operator {
		return nil
	}
	err := ErrRefused
	if p.InCatalog() {
		if t := v.TopicPermission(p.user, exchange); t == nil || t.Permits(o, routingKey) {
			return nil
		}
	} else if err = p.rights.ask(Question{VHost: vhost, Resource: "topic", Name: exchange, Permission: o.String(), RoutingKey: routingKey}); err == nil {
		return nil
	}
	return protocol.AccessRefused("%s access to topic '%s' in exchange '%s' in vhost '%s' refused for user '%s'%s", o, routingKey, exchange, vhost, p.user, reasonSuffix(err))
}

// MayEnter reports whether the user has access to the vhost.
func (p Principal) MayEnter(c *topology.Catalog, vhost string) bool { return p.enter(c, vhost) == nil }

// Enter returns an error if the user has no access to the vhost.
func (p Principal) Enter(c *topology.Catalog, vhost string) *protocol.Error {
	if err := p.enter(c, vhost); err != nil {
		return p.outside(vhost, err)
	}
	return nil
}

func (p Principal) enter(c *topology.Catalog, vhost string) error {
	switch v := c.VHost(vhost); {
	case v == nil, p.replaced(c):
	case p.operator || p.InCatalog() && v.Permission(p.user) != nil:
		return nil
	case !p.InCatalog():
		return p.rights.ask(Question{VHost: vhost})
	}
	return ErrRefused
}

// Outside returns the error for a user without access to the vhost.
func (p Principal) Outside(vhost string) *protocol.Error { return p.outside(vhost, ErrRefused) }

func (p Principal) outside(vhost string, err error) *protocol.Error {
	return protocol.Errorf(protocol.CodeNotAllowed, "access to vhost '%s' refused for user '%s'%s", vhost, p.user, reasonSuffix(err))
}

// HasTag reports whether the user has one of the tags. An operator has all.
func (p Principal) HasTag(c *topology.Catalog, tags ...string) bool {
	if p.operator {
		return true
	}
	if p.replaced(c) {
		return false
	}
	if p.rights != nil {
		return p.rights.hasTag(c, tags)
	}
	u := c.User(p.user)
	return u != nil && u.HasTag(tags...)
}

// Tags are the user's tags.
func (p Principal) Tags(c *topology.Catalog) []string {
	tags := []string{}
	if p.operator {
		tags = append(tags, "administrator")
	}
	if u := c.User(p.user); u != nil && !p.replaced(c) && (p.rights == nil || p.rights.keptTags) {
		tags = append(tags, u.Tags...)
	}
	if p.rights != nil {
		tags = append(append(tags, p.rights.who.Load().Tags...), p.rights.may.Load().Tags...)
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// InCatalog reports whether the user's permissions come from the Catalog.
func (p Principal) InCatalog() bool { return p.rights == nil || p.rights.may.Load().kept }

// Turn returns a number that changes when earlier authorisation results may have become invalid for reasons other than a change of the Catalog.
func (p Principal) Turn() uint64 {
	if p.InCatalog() {
		return 0
	}
	turn := p.rights.changes.Load()
	if !p.rights.may.Load().AtOnce {
		turn += p.rights.turn(time.Now()) + p.rights.authority.forgets.Load()
	}
	return turn
}

// Expires is when the login ends; zero is never.
func (p Principal) Expires() time.Time {
	if p.rights == nil {
		return time.Time{}
	}
	return p.rights.expires()
}

// Renew replaces the secret, for example with a fresh token, whose permissions apply immediately. Other back ends ignore the secret,
// but are asked again about each permission at its next use.
func (p Principal) Renew(secret Secret) (changed bool, err error) {
	if p.rights == nil {
		return false, nil
	}
	return p.rights.renew(secret)
}
