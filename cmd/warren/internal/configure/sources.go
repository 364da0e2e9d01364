package configure

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/warrenmq/warren/broker/settings"
)

// OwnSources are where warren finds its settings.
func OwnSources() settings.Sources {
	return settings.Sources{Environ: os.Environ(), Files: []string{"/etc/warren/warren.conf"}}
}

// ContainerSources are where RabbitMQ's server and its image find their settings, with their defaults: listen on all interfaces, and keep
// the data in /var/lib/rabbitmq.
func ContainerSources() settings.Sources {
	s := settings.Sources{Environ: os.Environ(), Files: []string{"/etc/rabbitmq/rabbitmq.conf"}, EnvFile: "/etc/rabbitmq/rabbitmq-env.conf"}
	host, _ := os.Hostname() // on failure, localhost is used
	s.Defaults = map[string]string{
		"config_dir": "/etc/rabbitmq/conf.d", "listen": ":5672", "management_listen": ":15672", "metrics_listen": ":15692",
		"data_dir": "/var/lib/rabbitmq/mnesia", "node_name": "rabbit@" + cmp.Or(host, "localhost"),
	}
	if home := os.Getenv("HOME"); home != "" {
		s.Defaults["distributed_cookie_file"] = filepath.Join(home, ".erlang.cookie")
	}
	if os.Getenv("RABBITMQ_SSL_CERTFILE") != "" {
		s.Defaults["listen_tls"] = ":5671"
	}
	return s
}
