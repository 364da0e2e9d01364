package configure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

const notDiscovered = "Warren does not form a cluster by peer discovery: set cluster_listen and join the nodes as docs/cluster.md says, " +
	"or remove cluster_formation.* to run one node"

// Discovery judges RabbitMQ's peer discovery on a node that is alone. Nodes that were meant to be one cluster would each have their own queues,
// and no replicas. That is an error where the settings list this node among others, and a warning where they cannot tell.
func Discovery(v *settings.Values) (warning string, err error) {
	if v.Text("cluster_listen") != "" {
		return "", nil
	}
	var listed []settings.Value
	for _, line := range v.Discovery {
		switch {
		case strings.HasPrefix(line.Key, "cluster_formation.classic_config.nodes."):
			listed = append(listed, line)
		case line.Key == "cluster_formation.peer_discovery_backend" && !strings.HasSuffix(line.Text, "classic_config"):
			return fmt.Sprintf("%s: this node is alone. %s", line.Where, notDiscovered), nil
		}
	}
	isThis := func(line settings.Value) bool { return nodes.Called(v.Text("node_name"), line.Text) }
	others := slices.DeleteFunc(slices.Clone(listed), isThis)
	switch {
	case len(others) == 0:
		return "", nil
	case len(others) < len(listed):
		return "", fmt.Errorf("%s: this node is to be in a cluster with %s, and would be alone. %s", others[0].Where, others[0].Text, notDiscovered)
	}
	return fmt.Sprintf("%s: this node is alone. %s", others[0].Where, notDiscovered), nil
}
