package broker

import (
	"net"
	"time"

	"github.com/warrenmq/warren/broker/listen"
)

// A node that was frozen finds requests in its sockets whose clients have given up and continued through other nodes. A deletion or a purge
// would now remove messages that were confirmed since.

// abandonedTime is how long after a freeze a request may date from before its end. After that, a client that sends a request and
// disconnects immediately is served as usual.
const abandonedTime = 10 * time.Second

// abandoned reports whether a connection's input may have waited through a freeze, and its client has disconnected.
func (c *Config) abandoned(conn net.Conn) bool {
	return c.Cluster != nil && c.Cluster.Nodes.Thawed != nil && c.Cluster.Nodes.Thawed(abandonedTime) && listen.HungUp(conn)
}
