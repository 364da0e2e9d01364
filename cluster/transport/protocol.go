package transport

import (
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/warrenmq/warren/store/format"
)

// spoken is the version of the protocol between nodes. It covers everything that they send over a Transport, and the contents of their
// shared logs. Nodes with the same number work together, whatever their releases, so an addition that older nodes can ignore does not
// change it. It rises when a node would misread another, or miss something that it was sent. Tests build nodes with another number.
var spoken = "1"

// Protocol returns the version of the protocol that this program speaks with other nodes. Nodes that send none count as 0.
func Protocol() uint64 {
	n, err := strconv.ParseUint(spoken, 10, 64)
	if err != nil {
		bug("the protocol between nodes is %q", spoken)
	}
	return n
}

// headerProtocol carries a node's protocol version. It is sent with every stream and its answer, before any data.
const headerProtocol = "warren-protocol"

// checkProtocol returns an error, for both ends and their logs, if another node speaks another protocol version or fails checkFormat.
func (t *Transport) checkProtocol(node uint64, headers metadata.MD) error {
	said := "0"
	if values := headers.Get(headerProtocol); len(values) > 0 {
		said = values[0]
	}
	if said == t.protocol {
		return t.checkFormat(node, headers)
	}
	return status.Errorf(codes.FailedPrecondition, "node %d speaks protocol %s between nodes, and node %d protocol %s: "+
		"they do not hear each other until their versions go together", node, said, t.Node, t.protocol)
}

// headerKnows carries the newest format that a node knows. A node that does not send it knows format.V2.
const headerKnows = "warren-format"

// Require puts a format in force: from then on, nodes that do not know it are rejected.
func (t *Transport) Require(v format.Version) { t.required.Store(uint32(v)) }

// checkFormat returns an error if another node does not know the format in force.
func (t *Transport) checkFormat(node uint64, headers metadata.MD) error {
	newest := uint64(format.V2)
	if values := headers.Get(headerKnows); len(values) > 0 {
		newest, _ = strconv.ParseUint(values[0], 10, 32) // 0 if it is not a number
	}
	required := format.Version(t.required.Load())
	if format.Version(newest) >= required {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "node %d knows formats up to %d, and the cluster has gone over to format %d: it takes %s",
		node, newest, required, format.Needs(required))
}

// refuse logs that a node is rejected, at a limited rate.
func (t *Transport) refuse(node uint64, err error) {
	t.refusing.Lock()
	defer t.refusing.Unlock()
	said := t.refused[node]
	if said.shouldLog(err, time.Now()) {
		t.Logger.Error().Err(err).Uint64("peer", node).Msg("a node is refused")
	}
	t.refused[node] = said
}
