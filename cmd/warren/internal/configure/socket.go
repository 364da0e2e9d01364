package configure

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/broker/settings"
)

// SocketName is the name of the control socket in a data directory.
const SocketName = "control.sock"

// ControlSocket returns the path of the control socket; "" if there is none.
func ControlSocket(v *settings.Values) string {
	switch path := v.Text("control_socket"); {
	case path == "none":
		return ""
	case path != "":
		return path
	case v.Boolean("ephemeral"):
		return ""
	}
	return filepath.Join(v.Text("data_dir"), SocketName)
}

// InstalledSockets returns where a broker that is installed on this machine may have its socket: by default under Warren's unit for systemd,
// or as rabbitmq-server, which the image runs; after these, where Warren's files or RabbitMQ's say.
func InstalledSockets() []string {
	return append([]string{"/var/lib/warren/" + SocketName, "/var/lib/rabbitmq/mnesia/" + SocketName}, socketsOf(OwnSources(), ContainerSources())...)
}

// socketsOf returns the sockets of those sources that say where theirs is.
func socketsOf(sources ...settings.Sources) (sockets []string) {
	for _, from := range sources {
		from.Partial = true
		if v, err := settings.Load(from); err == nil && IsLocated(v) { // a tool reports the errors of its own files
			sockets = append(sockets, ControlSocket(v))
		}
	}
	return sockets
}

// IsLocated reports whether the settings say where the broker's socket is.
func IsLocated(v *settings.Values) bool { return v.Said("data_dir") || v.Said("control_socket") }

// LocalSocket returns where the tools find the local broker: at the configured socket or, if that is only the default and does not exist,
// at the first of the others that does. If the socket is disabled, no other is substituted.
func LocalSocket(v *settings.Values, others func() []string) string {
	socket := ControlSocket(v)
	if socket == "" || IsLocated(v) || exists(socket) {
		return socket
	}
	list := others()
	if found := slices.IndexFunc(list, exists); found >= 0 {
		return list[found]
	}
	return socket
}

// DataSocket is LocalSocket for the tools that copy or import data. If the default data directory exists they mean it, even if its broker is stopped.
func DataSocket(v *settings.Values, others func() []string) string {
	if exists(v.Text("data_dir")) {
		return ControlSocket(v)
	}
	return LocalSocket(v, others)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
