// Package datatools owns the commands that work on stored data: warren store (Store), warren backup (Backup) and warren restore (Restore).
// It knows no format: those are in the packages archive and backup.
//
//  1. A command reads its arguments, and the settings of the target broker.
//  2. It reaches a running broker over the control socket, and opens the data directory of a stopped one.
//  3. It shows its progress on a terminal, and prints the result.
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
	"slices"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/archive"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
	"github.com/warrenmq/warren/store"
)

var errStoreUsage = errors.New("usage: warren store verify DIR | export [--encryption-key-file FILE] DIR | import [--data-dir DIR] FILE | backup [--data-dir DIR] TO")

// Store runs warren store: it verifies or exports a data directory, or imports into or copies that of a running broker.
func Store(args []string) error {
	if len(args) == 0 {
		return errStoreUsage
	}
	switch command, args := args[0], args[1:]; {
	case command == "verify" && len(args) == 1:
		if err := checkPaths(args); err != nil {
			return err
		}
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

// verifyStore reads everything, and reports what is damaged.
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
	_, err = fmt.Fprintf(out, "%s: %s of the log, %s, %s, %s, %s of %s\n", dir, english.Count(r.Logs, "file"), english.Count(r.Tables, "table"),
		english.Count(r.Groups, "group"), english.Count(r.Queues, "queue"), english.Count(r.Messages, "message"), english.Count(r.Bytes, "byte"))
	return errors.Join(verdict(dir, &r), err)
}

func verdict(dir string, r *archive.Result) error {
	if err := backup.Check(dir); err != nil { // an unfinished restore shows no damage
		return err
	}
	if len(r.Damage) == 0 {
		return nil
	}
	if !slices.ContainsFunc(r.Damage, func(err error) bool { return !store.Inaccessible(err) }) {
		return fmt.Errorf("%s: not all files could be read, and they may be intact: correct the errors above, and run the command again", dir)
	}
	loss := "messages may be missing" // Missed counts only those that a queue still knows of
	if r.Missed > 0 {
		loss = "at least " + english.Count(r.Missed, "message") + " cannot be read"
	}
	return fmt.Errorf("%s: %w in %s, %s", dir, store.ErrDamaged, english.Count(len(r.Damage), "place"), loss)
}

// exportStore writes what is readable, and reports what is not.
func exportStore(args []string, out io.Writer) error {
	values, dir, err := settingsAndPath(args, errStoreUsage)
	if err != nil {
		return err
	}
	master, err := openMaster(values)
	if err != nil {
		return err
	}
	shown := newProgress(0)
	shown.terminal = shown.terminal && !isatty.IsTerminal(os.Stdout.Fd()) // otherwise the line would be mixed with the messages
	r, err := archive.Export(dir, master, &progressWriter{Writer: out, shown: shown})
	shown.end()
	if err != nil {
		return err
	}
	if clustered.Known(dir) {
		fmt.Fprintf(os.Stderr, "%s belongs to one node of a cluster, and may lack messages that other nodes have: a restored backup has them all\n", dir)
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
	values, path, err := settingsAndPath(args, errStoreUsage)
	if err != nil {
		return err
	}
	to, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	client, socket := operatorClient(values)
	_, before := os.Lstat(to)
	if err := post(client, socket, "backup", "application/x-www-form-urlencoded", []byte(url.Values{"to": {to}}.Encode())); err != nil {
		return err
	}
	if _, after := os.Lstat(to); before == nil || errors.Is(after, os.ErrNotExist) { // the broker refuses a directory that it sees
		return fmt.Errorf("the copy is not here: the broker has written it to a %s of its own, as in a container or in systemd's private /tmp, "+
			"which may go when it stops. Name a directory that you share with it, or use warren backup", to)
	}
	return nil
}

// settingsAndPath reads a broker's settings from flags and files, and returns the one other argument; usage unless there is exactly one.
func settingsAndPath(args []string, usage error) (values *settings.Values, path string, err error) {
	from := configure.OwnSources()
	from.Partial = true
	if from.Flags, args, err = settings.ReadFlags(args); err == nil {
		values, err = settings.Load(from)
	}
	if err != nil || len(args) != 1 {
		return nil, "", cmp.Or(err, usage)
	}
	return values, args[0], checkPaths(args)
}

// checkPaths refuses an empty path, which is probably an unset variable in a script.
func checkPaths(paths []string) error {
	if slices.Contains(paths, "") {
		return errors.New("the name of a file or directory is empty")
	}
	return nil
}

// installedSockets is replaced by tests.
var installedSockets = configure.InstalledSockets

// operatorClient returns a client for the control socket of the local broker. It reuses no connection, since it would repeat a GET
// whose answer is lost on one: a backup would miss those blocks.
func operatorClient(values *settings.Values) (client *http.Client, socket string) {
	socket = configure.DataSocket(values, installedSockets)
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return nodes.Dial(ctx, socket)
	}}}, socket
}

// post sends a request to the running broker. If that refuses, the error is its reason.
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
