//go:build noetcd

package etcdmeta

import (
	"context"
	"errors"
)

// CanEmbed tells whether this build has an etcd of its own.
const CanEmbed = false

// Embedded is what a build with the tag noetcd does not have.
type Embedded struct{}

// Embed says so.
func Embed(context.Context, EmbedOptions) (*Embedded, error) {
	return nil, errors.New("this build has no etcd of its own: unset etcd_embed, and give etcd_endpoints")
}

// Learner is never asked.
func (*Embedded) Learner() (bool, uint64) { return false, 0 }

// Follows is never asked.
func (*Embedded) Follows(context.Context) error { return nil }

// Others is never asked.
func (*Embedded) Others() []string { return nil }

func (*Embedded) decides() bool { return false }

// Close does nothing.
func (*Embedded) Close() {}
