// Package datatools owns the commands that work on stored data: warren store (Store), warren backup (Backup) and warren restore
// (Restore). It knows no format: those are in the packages archive and backup.
//
//  1. A command reads its arguments, and the settings of the broker that is meant.
//  2. It reaches a running broker over the control socket, and opens the data directory of one that does not run.
//  3. It shows on a terminal how far it is, and prints what came of it.
package datatools

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/archive"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/store"
)

var errStoreUsage = errors.New("usage: warren store verify DIR | export [--encryption-key-file FILE] DIR | import [--data-dir DIR] FILE | backup [--data-dir DIR] TO")

// Store looks at a data directory, or copies the one of a running broker.
func Store(args []string) error {
	if len(args) == 0 {
		return errStoreUsage
	}
	switch command, args := args[0], args[1:]; {
	case command == "verify" && len(args) == 1:
		return verifyStore(args[0], os.Stdout)
	case command == "export" && len(args) > 0:
		return exportStore(args, os.Stdout)
	case command == "import" && len(args) > 0:
		return importStore(args)
	case command == "backup" && len(args) > 0:
		return backupStore(args)
	}
	return errStoreUsage
}

// verifyStore reads everything, and says what is damaged.
func verifyStore(dir string, out io.Writer) error {
	shown, read := newProgress(0), 0
	r, err := archive.Read(dir, nil, func(*jsonline.Message) error {
		read++
		shown.say("%s read", english.Count(read, "message"))
		return nil
	})
	shown.end()
	if err != nil {
		return err
	}
	for _, damage := range r.Damage {
		fmt.Fprintln(out, oneLine(damage))
	}
	fmt.Fprintf(out, "%s: %s of the log, %s, %s, %s, %s of %s\n", dir, english.Count(r.Logs, "file"), english.Count(r.Tables, "table"),
		english.Count(r.Groups, "group"), english.Count(r.Queues, "queue"), english.Count(r.Messages, "message"), english.Count(r.Bytes, "byte"))
	return verdict(dir, &r)
}

func verdict(dir string, r *archive.Result) error {
	if err := backup.Check(dir); err != nil { // what is missing has left no gap
		return err
	}
	if len(r.Damage) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %w in %s, %s cannot be read", dir, store.ErrDamaged, english.Count(len(r.Damage), "place"), english.Count(r.Missed, "message"))
}

// exportStore writes what is readable, and says what is not.
func exportStore(args []string, out io.Writer) error {
	values, dir, err := ofRunning(args, errStoreUsage)
	if err != nil {
		return err
	}
	master, err := configure.OpenMaster(context.Background(), values)
	if err != nil {
		return err
	}
	shown := newProgress(0)
	shown.terminal = shown.terminal && !isatty.IsTerminal(os.Stdout.Fd()) // else the line would stand among the messages
	r, err := archive.Export(dir, master, &told{Writer: out, shown: shown})
	shown.end()
	if err != nil {
		return err
	}
	for _, closed := range r.Closed {
		fmt.Fprintln(os.Stderr, oneLine(closed))
	}
	for _, damage := range r.Damage {
		fmt.Fprintln(os.Stderr, oneLine(damage))
	}
	if err := verdict(dir, &r); err != nil || r.Sealed == 0 {
		return err
	}
	return fmt.Errorf("%s: %s not exported", dir, english.Count(r.Sealed, "message of an encrypted vhost is", "messages of encrypted vhosts are"))
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// backupStore asks the running broker to copy its data directory.
func backupStore(args []string) error {
	values, path, err := ofRunning(args, errStoreUsage)
	if err != nil {
		return err
	}
	to, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	client, socket := operatorClient(values)
	return post(client, socket, "backup", "application/x-www-form-urlencoded", []byte(url.Values{"to": {to}}.Encode()))
}

// ofRunning reads the settings of a running broker from flags and files, and gives the one other argument; usage if there is not just one.
func ofRunning(args []string, usage error) (values *settings.Values, path string, err error) {
	from := configure.OwnSources()
	from.Partial = true
	if from.Flags, args, err = settings.ReadFlags(args); err == nil {
		values, err = settings.Load(from)
	}
	if err != nil || len(args) != 1 {
		return nil, "", cmp.Or(err, usage)
	}
	return values, args[0], nil
}

// operatorClient speaks to the running broker that the settings are of, over its socket.
func operatorClient(values *settings.Values) (client *http.Client, socket string) {
	socket = configure.ControlSocket(values)
	return &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", socket)
	}}}, socket
}

// post asks the running broker to do something, and gives its reason if it refuses.
func post(client *http.Client, socket, what, contentType string, body []byte) error {
	said, err := client.Post("http://local/control/"+what, contentType, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("no broker answers on %s: %w", socket, err)
	}
	defer func() { _ = said.Body.Close() }()
	if said.StatusCode == http.StatusNoContent {
		return nil
	}
	var refusal struct{ Reason string }
	if json.NewDecoder(said.Body).Decode(&refusal) != nil || refusal.Reason == "" {
		return fmt.Errorf("the broker answers %s", said.Status)
	}
	return errors.New(refusal.Reason)
}
