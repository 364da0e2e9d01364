package broker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// API returns the handler of the HTTP API, for serving it on listeners that are not in the Config.
func (b *Broker) API() http.Handler { return b.management }

// Operator returns the AMQP and HTTP credentials of the local operator, who administers the broker from its own machine.
func (b *Broker) Operator() (user, password string) { return b.env.Load().Authority.Operator() }

// ForgetLogins clears the cached authentication and authorisation answers of external back ends.
func (b *Broker) ForgetLogins() { b.env.Load().Authority.Forget() }

// SuspendListeners stops accepting connections on all addresses until [Broker.ResumeListeners]. Open connections are unaffected.
// Behind a balancer set up by warren lb config it takes 1.5 s, and the AMQP ports answer its health checks while clients remain.
func (b *Broker) SuspendListeners() (err error) {
	b.listening.turn.Lock()
	if b.divertBalancers(); !b.closing.Load() {
		b.registry.Suspended.Store(true)
		err = b.stopListeners()
	}
	b.listening.turn.Unlock()
	b.config.Logger.Warn().Msg("listeners are suspended: no new connections are accepted")
	return err
}

// ResumeListeners undoes SuspendListeners.
func (b *Broker) ResumeListeners(ctx context.Context) (err error) {
	b.listening.turn.Lock()
	defer b.listening.turn.Unlock()
	if b.closing.Load() {
		return nil
	}
	b.registry.Suspended.Store(false)
	b.listening.lingering.Store(false)
	b.registry.Balancers.Diverted.Store(false)
	for _, l := range b.sockets() {
		err = errors.Join(err, l.Resume(ctx))
	}
	if err == nil {
		b.config.Logger.Info().Msg("listeners are resumed")
	}
	return err
}

// Maintenance is the reason sent to clients whose node enters maintenance mode, in RabbitMQ's wording.
const Maintenance = "Node was put into maintenance mode"

// maintain turns maintenance mode, in which a broker has no clients, on or off for a standalone broker. A restart also turns it off.
func (b *Broker) maintain(ctx context.Context, on bool) error {
	b.drained.Store(on)
	if !on {
		return b.ResumeListeners(ctx)
	}
	err := b.SuspendListeners()
	closed := b.CloseConnections(Maintenance)
	b.config.Logger.Warn().Int("connections", closed).Msg("the broker is in maintenance mode: it takes no clients until it is revived or started again")
	return err
}

// shutdown returns the error that clients receive when the broker stops.
func shutdown() *protocol.Error {
	return protocol.Errorf(protocol.CodeConnectionForced, "broker forced connection closure with reason 'shutdown'")
}

// CloseConnections closes all client connections gracefully, and returns their number.
func (b *Broker) CloseConnections(reason string) (n int) {
	return b.registry.CloseAll(protocol.Errorf(protocol.CodeConnectionForced, "%s", reason))
}

// importDefinitions imports the Config's definitions, before any client connects.
func (b *Broker) importDefinitions(ctx context.Context) error {
	c := &b.config
	files := c.DefinitionFiles
	if c.Definitions != nil {
		files = append([]Definitions{{"Config.Definitions", c.Definitions}}, files...)
	}
	if len(files) == 0 {
		return nil
	}
	if mark := b.editor.Catalog().Imported(); mark != "" {
		if mark == c.DefinitionsMark {
			c.Logger.Info().Msg("the definitions are those that were imported before: nothing is imported")
			return nil
		}
		if _, err := b.editor.DeleteGlobal(ctx, topology.ImportedMark); err != nil { // it no longer holds, even if this import fails halfway
			return err
		}
	}
	for _, f := range files {
		if err := b.importFile(ctx, f); err != nil {
			return err
		}
	}
	if c.DefinitionsMark == "" {
		return nil
	}
	return b.editor.SetImported(ctx, c.DefinitionsMark)
}

func (b *Broker) importFile(ctx context.Context, f Definitions) error {
	status, said, err := b.CallAPI(ctx, http.MethodPost, "/api/definitions", f.Text)
	if err != nil {
		return err
	}
	if status/100 != 2 {
		var refusal struct{ Reason string }
		if json.Unmarshal([]byte(said), &refusal) != nil || refusal.Reason == "" {
			refusal.Reason = fmt.Sprint(status, " ", said)
		}
		return fmt.Errorf("the definitions cannot be imported: %s: %s", f.Name, strings.Join(strings.Fields(refusal.Reason), " "))
	}
	b.config.Logger.Info().Str("file", f.Name).Int("bytes", len(f.Text)).Msg("definitions imported")
	return nil
}

// CallAPI makes an in-process request to the HTTP API as the [Broker.Operator], and returns the status and body of the response. path begins with /api.
func (b *Broker) CallAPI(ctx context.Context, method, path string, body []byte) (status int, said string, err error) {
	if b.closing.Load() {
		return 0, "", ErrClosed
	}
	r, err := http.NewRequestWithContext(ctx, method, path, bytes.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	r.RemoteAddr = "127.0.0.1:0"
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth(b.Operator())
	var a api.Recorder
	b.management.ServeHTTP(&a, r)
	return a.Status, a.Body.String(), nil
}
