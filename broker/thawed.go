package broker

import (
	"net"
	"time"

	"github.com/warrenmq/warren/broker/listen"
)

// A node that was frozen finds requests in its sockets whose clients have given up, and have gone on through other nodes. A deletion or a purge
// would now take what was confirmed since.

// abandonedTime is for how long after a freeze requests may be from before its end. Later, who asks and leaves at once is served as ever.
const abandonedTime = 10 * time.Second

// abandoned reports whether what is read from a connection may have waited through a freeze, and its client has left.
func (c *Config) abandoned(conn net.Conn) bool {
	return c.Cluster != nil && c.Cluster.Nodes.Thawed != nil && c.Cluster.Nodes.Thawed(abandonedTime) && listen.HungUp(conn)
}
