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

// UsualSockets are those of a broker that systemd has started with Warren's unit, and of rabbitmq-server, which the image runs.
var UsualSockets = []string{"/var/lib/warren/" + SocketName, "/var/lib/rabbitmq/mnesia/" + SocketName}

// IsLocated reports whether the settings say where the broker's socket is.
func IsLocated(v *settings.Values) bool { return v.Said("data_dir") || v.Said("control_socket") }

// LocalSocket returns where the tools find the local broker: at the configured socket or, if that is only the default and does not exist,
// at one of the usual places. If the socket is disabled, no other is substituted.
func LocalSocket(v *settings.Values, usual ...string) string {
	socket, found := ControlSocket(v), slices.IndexFunc(usual, exists)
	if socket == "" || IsLocated(v) || exists(socket) || found < 0 {
		return socket
	}
	return usual[found]
}

// DataSocket is LocalSocket for the tools that copy or import data. If the default data directory exists they mean it, even if its broker is stopped.
func DataSocket(v *settings.Values, usual ...string) string {
	if exists(v.Text("data_dir")) {
		return ControlSocket(v)
	}
	return LocalSocket(v, usual...)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
