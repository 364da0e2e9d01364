package clustered

import "github.com/warrenmq/warren/cluster/transport"

// A node that lacks a change of the metadata, and gets no answer from etcd, fetches the change from another node.

// The first byte of these messages. They share the lane with those of spread and of package rights.
const (
	askChanges  = 3 // etcdmeta.Store.Position
	someChanges = 4 // etcdmeta.Store.Since
)

// askNodes asks for the changes that this node lacks. A voter asks all nodes, so that a frontend need only ask the voters.
func (c *current) askNodes() {
	nodes := c.voters()
	if c.node.Self.Backend {
		nodes = c.others()
	}
	question := append([]byte{askChanges}, c.node.metadata.Position()...)
	for _, node := range nodes {
		_ = c.node.network.Send(node, transport.Notes, question) // a lost request is repeated
	}
}

// passOn answers askNodes.
func (s *spread) passOn(to uint64, position []byte) error {
	changes, err := s.Since(position)
	if changes != nil {
		_ = s.node.network.Send(to, transport.Notes, []byte{someChanges}, changes) // if it is lost, the node asks again
	}
	return err
}
