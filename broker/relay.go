package broker

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/peers"
)

// An operator on one node may address another node. The request then travels over the cluster transport, and is handled there like a local
// operator's request.

// relayMax is the maximum body size of a relayed request, in bytes.
const relayMax = 64 << 20

// relayedRequest is the wire form of a relayed request.
type relayedRequest struct {
	Method string      `json:"method"`
	Target string      `json:"target"` // path and query
	Header http.Header `json:"header"`
	Body   []byte      `json:"body"`
	// Raw asks for the response body unencoded, after the JSON and a line feed. Backups are transferred this way. The first release ignores it.
	Raw bool `json:"raw,omitempty"`
}

// relayedAnswer is the wire form of the response.
type relayedAnswer struct {
	Status int         `json:"status"`
	Header http.Header `json:"header"`
	Body   []byte      `json:"body"`
}

// Operate sets the handler for operator requests that other nodes relay to this one. Without a handler they are rejected.
func (b *Broker) Operate(h http.Handler) { b.operators.Store(&h) }

// Relay forwards an operator's request to the named node, and writes that node's response to w.
func (b *Broker) Relay(w http.ResponseWriter, r *http.Request, node string) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, relayMax))
	if err != nil {
		return err
	}
	asked, err := json.Marshal(relayedRequest{r.Method, r.URL.RequestURI(), r.Header, body, true})
	if err != nil {
		return err
	}
	for _, n := range b.nodes().Nodes() {
		if n.Name != node || n.ID == b.config.Node {
			continue
		}
		ctx, cancel := context.WithTimeout(r.Context(), requestTime)
		defer cancel()
		said, err := b.peers.Ask(ctx, n.ID, peers.Request{Kind: peers.Relay, Body: asked})
		if err != nil {
			return err
		}
		a, err := parseRelayed(said)
		if err != nil {
			return err
		}
		maps.Copy(w.Header(), a.Header)
		w.WriteHeader(a.Status)
		_, _ = w.Write(a.Body) // the client may have disconnected
		return nil
	}
	return errors.New("there is no other node of that name")
}

// parseRelayed reads an answer in either form.
func parseRelayed(said []byte) (a relayedAnswer, err error) {
	head, body, raw := bytes.Cut(said, []byte{'\n'})
	if err := json.Unmarshal(head, &a); err != nil {
		return a, fmt.Errorf("the answer cannot be read: %w", err)
	}
	if a.Status < 200 || a.Status > 599 {
		return a, fmt.Errorf("the answer has the status %d", a.Status)
	}
	if raw {
		a.Body = body
	}
	return a, nil
}

// relayed handles an operator request from another node.
func (b *Broker) relayed(ctx context.Context, asked []byte) (said []byte, ok bool) {
	h := b.operators.Load()
	var q relayedRequest
	if h == nil || json.Unmarshal(asked, &q) != nil {
		return nil, false
	}
	if c := b.config.Cluster; c != nil && q.Method != http.MethodGet && !c.Nodes.TakesOrders() {
		return nil, false
	}
	r, err := http.NewRequestWithContext(ctx, q.Method, q.Target, bytes.NewReader(q.Body))
	if err != nil {
		return nil, false
	}
	if r.RequestURI = q.Target; q.Header != nil {
		r.Header = q.Header
	}
	var a api.Recorder
	guarded := logs.Guard(b.config.area("default"), *h)
	if bug := logs.Catch(func() { guarded.ServeHTTP(&a, r) }); bug != nil {
		return nil, false // the panic is logged, and a partial response is useless
	}
	answer := relayedAnswer{Status: cmp.Or(a.Status, http.StatusOK), Header: a.Headers}
	if !q.Raw {
		answer.Body = append([]byte{}, a.Body.Bytes()...)
	}
	if said, err = json.Marshal(answer); q.Raw {
		said = slices.Concat(said, []byte{'\n'}, a.Body.Bytes())
	}
	return said, err == nil
}
