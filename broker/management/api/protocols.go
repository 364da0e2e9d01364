package api

import (
	"slices"
	"strings"
)

// aliases has the other names that health checks take for the protocols of listeners.
var aliases = map[string][]string{
	"amqp":       {"amqp091", "amqp0.9.1", "amqp0-9-1", "amqp0_9_1", "amqp10", "amqp1.0", "amqp1-0", "amqp1_0"},
	"amqp/ssl":   {"amqps", "amqp/tls", "amqp091s", "amqp10s"},
	"clustering": {"cli", "distribution"},
	"http":       {"http1", "http1.1", "http_api", "management", "management_ui", "ui"},
	"https":      {"http/tls"},
	"mqtt/ssl":   {"mqtts"},
	"stomp/ssl":  {"stomps"},
	"stream/ssl": {"streams"},
}

// Protocol returns the name by which listeners report a protocol.
func Protocol(name string) string {
	name = strings.ToLower(name)
	for protocol, others := range aliases {
		if slices.Contains(others, name) {
			return protocol
		}
	}
	return name
}
