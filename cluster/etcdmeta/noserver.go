//go:build noetcd

package etcdmeta

import (
	"context"
	"errors"
)

// CanEmbed reports whether this build includes an etcd server.
const CanEmbed = false

// Embedded is a stub in builds with the tag noetcd.
type Embedded struct{}

// Embed always fails in this build.
func Embed(context.Context, EmbedOptions) (*Embedded, error) {
	return nil, errors.New("this build has no etcd of its own: unset etcd_embed, and give etcd_endpoints")
}

// Learner is never called.
func (*Embedded) Learner() (bool, uint64) { return false, 0 }

// Follows is never called.
func (*Embedded) Follows(context.Context) error { return nil }

// Others is never called.
func (*Embedded) Others() []string { return nil }

func (*Embedded) decides() bool { return false }

// Close does nothing.
func (*Embedded) Close() {}
