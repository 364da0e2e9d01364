package configure

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/redact"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/store/pemfile"
)

// commandTime is how long a command has to print the master key.
const commandTime = 30 * time.Second

// OpenMaster returns the service that keeps the master key of encrypted vhosts, nil if none is configured.
func OpenMaster(ctx context.Context, v *settings.Values) (sealing.Service, error) {
	file, command, transit := v.Text("encryption.key_file"), v.Text("encryption.key_command"), v.Text("encryption.transit.url")
	said := slices.DeleteFunc([]string{file, command, transit}, func(where string) bool { return where == "" })
	switch {
	case len(said) > 1:
		return nil, errors.New("of encryption.key_file, encryption.key_command and encryption.transit.url only one can say where the master key is")
	case file != "":
		return readMaster(ctx, file, func(context.Context) ([]byte, error) { return os.ReadFile(file) })
	case command != "":
		return readMaster(ctx, "the output of "+command, func(ctx context.Context) ([]byte, error) { return commandOutput(ctx, command) })
	case transit != "":
		return openTransit(v, transit)
	case v.Boolean("encryption.new_vhosts"):
		return nil, fmt.Errorf("encryption.new_vhosts: %w", sealing.ErrNone)
	}
	return nil, nil
}

func readMaster(ctx context.Context, name string, read func(context.Context) ([]byte, error)) (sealing.Service, error) {
	master, err := sealing.NewMaster(ctx, name, read)
	if err != nil {
		return nil, err
	}
	return master, nil
}

func openTransit(v *settings.Values, at string) (sealing.Service, error) {
	if u, err := url.Parse(at); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, fmt.Errorf("encryption.transit.url is %q, and should look like https://vault:8200", redact.URLs(at))
	}
	file := v.Text("encryption.transit.token_file")
	if (file == "") == (v.Text("encryption.transit.token") == "") {
		return nil, errors.New("the transit engine wants a token: encryption.transit.token_file or encryption.transit.token has it")
	}
	c := sealing.TransitConfig{
		URL: at, Mount: v.Text("encryption.transit.mount"), Prefix: v.Text("encryption.transit.key_prefix"), Namespace: v.Text("encryption.transit.namespace"),
		Lasts: max(v.Duration("encryption.transit.outage"), time.Millisecond), // 0 would be for ever
		Token: func() (string, error) {
			if file == "" {
				return v.Text("encryption.transit.token"), nil
			}
			text, err := os.ReadFile(file)
			return strings.TrimSpace(string(plaintext.Of(text))), err
		},
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	c.Transport, transport.Proxy, transport.HTTP2 = transport, ByProxy, pinging()
	if authorities := v.Text("encryption.transit.cacertfile"); authorities != "" {
		pool, err := pemfile.Authorities(authorities)
		if err != nil {
			return nil, fmt.Errorf("encryption.transit.cacertfile: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	return sealing.NewTransit(c), nil
}

// commandOutput runs a command with the shell, and returns its output.
func commandOutput(ctx context.Context, command string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	run := exec.CommandContext(ctx, "/bin/sh", "-c", command) //nolint:gosec // an operator says which
	run.WaitDelay = time.Second
	said, err := run.Output()
	if failed, is := errors.AsType[*exec.ExitError](err); is && len(failed.Stderr) > 0 {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(failed.Stderr))
	}
	return said, err
}
