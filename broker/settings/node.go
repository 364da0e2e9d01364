package settings

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// WithHost appends this machine's host name to a node name that has none, as RabbitMQ does.
func WithHost(name string) string {
	if strings.Contains(name, "@") {
		return name
	}
	host, _ := os.Hostname() // on failure, localhost is used
	return name + "@" + cmp.Or(host, "localhost")
}

// DirBeside returns the node's data directory for the case that another node on this machine uses data_dir; "" if data_dir was set for this node alone.
func (v *Values) DirBeside() string {
	if v.Said("data_dir") && v.Where("data_dir") != "RABBITMQ_MNESIA_BASE" {
		return ""
	}
	name, _, _ := strings.Cut(v.Text("node_name"), "@")
	if strings.Trim(name, ".") == "" {
		return ""
	}
	return filepath.Join(v.Text("data_dir"), "nodes", url.PathEscape(name))
}

// managementAbove is the offset of the HTTP API's port from the AMQP port.
const managementAbove = 10000

// placeNode completes a node name from RabbitMQ's variable, and finds the directory of a node that runs alongside others on this machine.
// Such a node leaves the default HTTP ports to the first.
func (v *Values) placeNode() *Values {
	change := func(key, text string) {
		value := v.value(key)
		value.Text = text
		v.set[key] = value
	}
	if v.Where("node_name") == "RABBITMQ_NODENAME" && !v.Said("cluster_listen") {
		change("node_name", WithHost(v.Text("node_name")))
	}
	dir := v.DirBeside()
	if !isDir(dir) {
		return v
	}
	v.set["data_dir"] = Value{Key: "data_dir", Text: dir, Where: "node_name", Setting: Find("data_dir")}
	web := map[string]string{"management_listen": "", "metrics_listen": ""}
	host, usual := strings.CutSuffix(v.fallback(Find("management_listen")), ":15672")
	if port := v.Number("node_port"); usual && port > 0 && port != 5672 && port+managementAbove <= 65535 {
		web["management_listen"] = host + ":" + strconv.FormatInt(port+managementAbove, 10)
	}
	return v.WithDefaults(web)
}
