package limits

import (
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Size is a limit on one dimension of a message, and the entity that it applies to.
type Size struct {
	what topology.Size
	most int64
	of   Key
}

// Sizes are the size limits that apply to a message.
type Sizes []Size

// SizesOf returns the size limits of a user and a vhost.
func SizesOf(c *topology.Catalog, user, vhost string) (s Sizes) {
	if u := c.User(user); u != nil {
		s = s.with(Key{Of: OfUser, Name: u.Name}, u.Limit)
	}
	if v := c.VHost(vhost); v != nil {
		s = s.with(Key{Of: OfVHost, Name: v.Name}, v.Limit)
	}
	return s
}

// With adds the size limits of queues.
func (s Sizes) With(queues ...*topology.Queue) Sizes {
	for _, q := range queues {
		s = s.with(Key{Of: OfQueue, Name: q.Name, In: q.VHost}, q.Limit)
	}
	return s
}

func (s Sizes) with(of Key, limit func(name string) (int64, bool)) Sizes {
	for what := range topology.Sizes {
		if most, ok := limit(what.String()); ok {
			s = append(s, Size{what, most, of})
		}
	}
	return s
}

// sizeWords are the names of the sizes in error texts.
var sizeWords = [topology.Sizes]string{"message size", "number of headers", "size of headers"}

// Refuse returns an error if a message exceeds one of the limits.
func (s Sizes) Refuse(bodySize uint64, properties protocol.Properties) *protocol.Error {
	for i := range s {
		b := &s[i]
		if is := sizeOf(b.what, bodySize, properties); is > b.most {
			return protocol.PreconditionFailed("%s %d is larger than %s (%d) of %s", sizeWords[b.what], is, b.what, b.most, b.of.Whose())
		}
	}
	return nil
}

func sizeOf(what topology.Size, bodySize uint64, properties protocol.Properties) (n int64) {
	headers, _ := properties.Headers()
	switch what {
	case topology.HeaderCount:
		for range headers.Each {
			n++
		}
	case topology.HeadersSize:
		n = int64(len(headers))
	default:
		n = int64(bodySize)
	}
	return n
}
