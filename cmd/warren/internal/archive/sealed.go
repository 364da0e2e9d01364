package archive

import (
	"errors"
	"fmt"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
)

// errNoKeys is returned, wrapped, for a vhost of which the directory has messages and no metadata.
var errNoKeys = errors.New("its keys are not in this directory: it was deleted, or a cluster keeps them, and a restored backup has them")

// opener reads records, including those of encrypted vhosts whose keys are available.
type opener struct {
	names *topology.Catalog
	pairs *sealing.Pairs
}

func newOpener(names *topology.Catalog, master sealing.Service) *opener {
	keys := sealing.New(sealing.Env{Service: master, Catalog: func() *topology.Catalog { return names }})
	return &opener{names: names, pairs: keys.Pairs()}
}

// parse reads a record into m, which has its vhost if that is known. If the vhost's keys are unavailable, it returns a closedError, and m has
// what can be read without them. An unknown queue is 0.
func (o *opener) parse(record []byte, queue uint64, m *jsonline.Message) error {
	err := message.Parse(record, &m.Message)
	switch {
	case !errors.Is(err, message.ErrSealed):
		return err
	case m.VHost == "":
		return o.unsealAny(record, m)
	}
	return o.unseal(record, m.VHost, queue, &m.Message)
}

// unseal reads a sealed record with the keys of a vhost.
func (o *opener) unseal(record []byte, vhost string, queue uint64, m *message.Message) error {
	p, closed := o.pairs.Of(o.names.VHost(vhost))
	if closed != nil {
		return &closedError{vhost, closed}
	}
	if p.Opener == nil {
		return &closedError{vhost, fmt.Errorf("vhost %q is encrypted, and %w", vhost, errNoKeys)}
	}
	return p.Parse(record, queue, m)
}

// unsealAny reads a record of an unknown vhost, by trying each encrypted one. It gives m the vhost whose keys fit, so that an import
// does not put the message where others can read it.
func (o *opener) unsealAny(record []byte, m *jsonline.Message) error {
	err := message.ErrSealed
	o.names.VHosts(func(v *topology.VHost) bool {
		if v.Encrypted() {
			if err = o.unseal(record, v.Name, 0, &m.Message); err == nil {
				m.VHost = v.Name
			}
		}
		return err != nil
	})
	return err
}

// closedError means that the messages of a vhost are intact, but cannot be read without its keys.
type closedError struct {
	vhost string
	why   error
}

// Error implements error.
func (c *closedError) Error() string { return c.why.Error() }

// closed counts a message that cannot be read without its keys, and reports whether this is one.
func (r *Result) closed(err error, m *message.Message) bool {
	var c *closedError
	if !errors.As(err, &c) {
		return false
	}
	if r.Closed == nil {
		r.Closed = map[string]error{}
	}
	r.Closed[c.vhost] = c.why
	r.Messages++
	r.Sealed++
	r.Bytes += int(m.Size)
	return true
}
