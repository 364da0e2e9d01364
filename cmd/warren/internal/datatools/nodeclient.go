package datatools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"time"
	"uuid"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
)

// HoldMost is how long a backup may hold a node.
const HoldMost = 10 * time.Second

// HeaderNode names the node that a request is for, if it is another one.
const HeaderNode = "X-Warren-Node"

// stores finds what a backup is taken of: the broker that runs with these settings, and the other nodes of its cluster. If it is not
// running, its data directory is used. The caller calls end when everything has been read.
func stores(ctx context.Context, values *settings.Values) (nodes []backup.Node, end func() error, err error) {
	client, socket := operatorClient(values)
	first := nodeClient{ctx: ctx, client: client, backup: uuid.New().String()}
	var names []string
	err = first.ask(ctx, http.MethodGet, "nodes", nil, &names)
	if errors.Is(err, errNoAnswer) && ctx.Err() == nil {
		stopped, end, err := backup.OpenDirectory(values.Text("data_dir"), values.Text("node_name"))
		if err != nil {
			return nil, nil, fmt.Errorf("no broker answers on %q, and its data directory cannot be copied instead: %w", socket, err)
		}
		return []backup.Node{stopped}, end, nil
	}
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		own := first
		own.node, own.elsewhere = name, i > 0
		nodes = append(nodes, &own)
	}
	return nodes, func() error { return nil }, nil
}

// nodeClient is a backup.Node that reaches a node's stored data through this node's control socket.
type nodeClient struct {
	ctx          context.Context //nolint:containedctx // of the command: a backup.Node has none
	client       *http.Client
	node, backup string
	elsewhere    bool // it is not the node of the socket
}

// errNoAnswer is returned, wrapped, when the socket does not answer.
var errNoAnswer = errors.New("nobody answers")

// ask sends a request to the node. It decodes the JSON response into answer, or stores the raw bytes if answer is a *[]byte.
func (w *nodeClient) ask(ctx context.Context, method, step string, with url.Values, answer any) error {
	query := url.Values{"name": {w.backup}}
	maps.Copy(query, with)
	r, err := http.NewRequestWithContext(ctx, method, "http://local/control/stored/"+step+"?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	if w.elsewhere {
		r.Header.Set(HeaderNode, w.node)
	}
	said, err := w.client.Do(r)
	if err != nil {
		return fmt.Errorf("%w (%w)", errNoAnswer, err)
	}
	defer func() { _ = said.Body.Close() }()
	data, err := io.ReadAll(said.Body)
	switch {
	case err != nil:
		return err
	case said.StatusCode == http.StatusNotFound:
		return errors.New("it keeps nothing on disk, or its version has no backups")
	case said.StatusCode/100 != 2:
		var refusal struct{ Reason string }
		if json.Unmarshal(data, &refusal) != nil || refusal.Reason == "" {
			return fmt.Errorf("it answers %s", said.Status)
		}
		return errors.New(refusal.Reason)
	}
	if octets, is := answer.(*[]byte); is {
		*octets = data
		return nil
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(data, answer)
}

// Name implements backup.Node.
func (w *nodeClient) Name() string { return w.node }

// Hold implements backup.Node.
func (w *nodeClient) Hold(most time.Duration) error {
	return w.askQuickly(w.ctx, "hold", url.Values{"most": {most.String()}}, nil)
}

// Take implements backup.Node.
func (w *nodeClient) Take() (shown backup.Shown, err error) {
	err = w.askQuickly(w.ctx, "take", nil, &shown)
	return shown, err
}

// LetGo implements backup.Node.
func (w *nodeClient) LetGo() (held bool, err error) {
	err = w.askQuickly(w.ctx, "let-go", nil, &held)
	return held, err
}

// Read implements backup.Node.
func (w *nodeClient) Read(group uint64) (blocks []byte, err error) {
	err = w.ask(w.ctx, http.MethodGet, "read", url.Values{"group": {strconv.FormatUint(group, 10)}}, &blocks)
	return blocks, err
}

// End implements backup.Node.
func (w *nodeClient) End() {
	_ = w.askQuickly(context.WithoutCancel(w.ctx), "end", nil, nil) // on failure, the backup times out later
}

// askQuickly is ask with a timeout, for quick steps: a node that hangs must not be waited for while others are held.
func (w *nodeClient) askQuickly(ctx context.Context, step string, with url.Values, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, HoldMost)
	defer cancel()
	return w.ask(ctx, http.MethodPost, step, with, answer)
}

// leaveFree is LeaveFree by the settings of the running broker, or by this command's if they ask for more or no broker tells.
func leaveFree(ctx context.Context, values *settings.Values, file string) (bytes uint64) {
	client, _ := operatorClient(values)
	path, err := filepath.Abs(file)
	if err != nil || file == "-" || (&nodeClient{client: client}).ask(ctx, http.MethodGet, "leave-free", url.Values{"file": {path}}, &bytes) != nil {
		return LeaveFree(values, 0, file)
	}
	return max(bytes, LeaveFree(values, 0, file))
}
