package configure

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/settings"
)

// located returns a setting's key, and where it is set, if it is.
func located(v *settings.Values, key string) string {
	if !v.Said(key) {
		return "the setting " + key
	}
	return fmt.Sprintf("%s (%s)", key, v.Where(key))
}

// amqpSetting names the setting from which addresses has taken an address.
func amqpSetting(v *settings.Values, ours, theirs, address string) string {
	names, values := v.Each(theirs + ".$name")
	for _, name := range names {
		if key := values[name].Key; slices.Contains(values[name].Addresses(), address) && !v.Above(ours, key) {
			return located(v, key)
		}
	}
	if !v.Said(ours) && (v.Said("node_port") || v.Said("node_ip_address")) {
		return "RABBITMQ_NODE_IP_ADDRESS and RABBITMQ_NODE_PORT"
	}
	return located(v, ours)
}

// webSetting names the settings from which webAddresses takes its result.
func webSetting(v *settings.Values, ours, kind string) string {
	host := kind + ".ip"
	if kind == "prometheus.tcp" && !v.Said(host) && v.Said(kind+".listener") {
		host = kind + ".listener"
	}
	if v.Said(ours) || !v.Said(host) && !v.Said(kind+".port") {
		return located(v, ours)
	}
	return located(v, host) + " and " + located(v, kind+".port")
}

// ExplainCluster names the setting to change if err is a failure to listen on a port of a cluster's node. Other errors stay as they are.
func ExplainCluster(v *settings.Values, err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "listen" {
		return err
	}
	for _, l := range []struct{ key, purpose string }{
		{"cluster_listen", "other nodes"}, {"etcd_peer_listen", "members of etcd"}, {"etcd_listen", "clients of etcd"},
	} {
		if address := v.Address(l.key); failedAt(op, address) {
			spec := listen.Spec{Address: address, Purpose: l.purpose, Setting: clusterSetting(v, l.key)}
			return spec.Explain(op)
		}
	}
	return err
}

// failedAt reports whether op is about this address. It has none if the host is unknown.
func failedAt(op *net.OpError, address string) bool {
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if op.Addr == nil {
		return err != nil
	}
	return err == nil && resolved.String() == op.Addr.String()
}

// clusterSetting names the settings that move a port of a cluster's node. Without cluster_listen, RabbitMQ's move all three.
func clusterSetting(v *settings.Values, key string) string {
	if v.Said(key) || v.Said("cluster_listen") {
		return located(v, key)
	}
	return located(v, "distribution.listener.interface") + " and RABBITMQ_DIST_PORT"
}
