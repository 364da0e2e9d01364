package configure

import (
	"cmp"
	"strings"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/broker/topology"
)

// newcomers are the users of default_users.
func newcomers(v *settings.Values) (list []topology.Newcomer, err error) {
	names, said := byID(v, "default_users.$name")
	algorithm := hashes[v.Text("password_hash")]
	for _, name := range names {
		of := said[name]
		vhosts, err := pattern.Compile(cmp.Or(of["vhost_pattern"].Text, everything))
		if err != nil {
			return nil, err
		}
		permission := func(name string) string {
			if value, said := of[name]; said {
				return value.Text // an empty pattern permits nothing
			}
			return everything
		}
		list = append(list, topology.Newcomer{
			Name: unescaped(name), VHosts: vhosts, Configure: permission("configure"), Write: permission("write"), Read: permission("read"),
			Record: func() (topology.UserRecord, error) { return newcomer(of, algorithm) },
		})
	}
	return list, nil
}

// Patterns that match every name, and none.
const (
	everything = ".*"
	nothing    = "^$"
)

// newcomer makes the record of a user. If no password is set, the user cannot log in by password.
func newcomer(of map[string]settings.Value, algorithm string) (r topology.UserRecord, err error) {
	r.Algorithm = algorithm
	for tag := range strings.SplitSeq(of["tags"].Text, ",") {
		if tag = strings.TrimSpace(tag); tag != "" {
			r.Tags = append(r.Tags, tag)
		}
	}
	if of["password"].Text != "" {
		r.PasswordHash, err = auth.Hash(algorithm, of["password"].Text)
	}
	return r, err
}
