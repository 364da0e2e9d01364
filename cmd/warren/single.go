package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/discovery"
)

// A single broker with a cookie admits operators who have it. A node that wants to join connects as an operator, and asks the broker to
// restart as the first node of a cluster.

// byCookieFile marks the directory of a node whose cluster addresses are not in any setting. It is kept with the certificates, and holds
// the interface address: other nodes must find the node there, wherever it listens for clients later.
func byCookieFile(v *settings.Values) string {
	return filepath.Join(string(clusterDir(v)), "by-cookie")
}

// markByCookie writes byCookieFile, if the node needs it.
func markByCookie(v *settings.Values) error {
	if v.Said("cluster_listen") {
		return nil
	}
	ip, _, _ := net.SplitHostPort(v.Address("cluster_listen")) // a generated address, so it is valid
	return authority.WriteFile(byCookieFile(v), []byte(ip))
}

// asMember returns the settings that a node has in a cluster, and any obstacle to its being in one.
func asMember(v *settings.Values) (*settings.Values, error) {
	if v.Said("cluster_listen") {
		return v, nil
	}
	var unreadable error
	plan := discovery.Read(v)
	if plan == nil || plan.Obstacle != nil {
		ip := configure.Interface(v)
		if noted, err := os.ReadFile(byCookieFile(v)); !errors.Is(err, os.ErrNotExist) && inCluster(v) {
			ip, unreadable = strings.TrimSpace(string(noted)), err
		}
		plan = discovery.ByHand(v, ip)
	}
	return v.WithDefaults(plan.Defaults), cmp.Or(unreadable, plan.Obstacle)
}

// listenAlone lets operators reach a single broker by its cookie, and returns the address; "" if they cannot.
func (p *program) listenAlone() (address string, err error) {
	v := p.values
	cookie, why := goodCookie(v)
	if why != nil {
		p.logger.Info().Msgf("no node or tool can reach this one by the cookie: %v", why)
	}
	if p.socket == nil || !v.Boolean("distribution.listener.enabled") {
		cookie = ""
	}
	chosen := discovery.ByHand(v, configure.Interface(v)).Defaults
	if err := p.remote.admitBy(cookie, chosen["cluster_listen"]); err != nil || p.remote.standIn == nil {
		return "", err
	}
	p.logger.Info().Str("address", chosen["cluster_listen"]).Msg("listening for nodes and tools that have the cookie")
	return chosen["cluster_address"], nil
}

// readyForCluster returns the settings with which this node can be in a cluster, after testing the addresses that are new in them. far:
// with nodes on other machines.
func (p *program) readyForCluster(far bool) (*settings.Values, error) {
	v, err := asMember(p.values)
	switch {
	case err != nil || p.values.Text("cluster_listen") != "":
		return v, err
	case !etcdmeta.CanEmbed:
		return nil, errNoEtcd
	case far && loopback(clusterAddress(v)):
		return nil, fmt.Errorf("other machines cannot reach %s at %s: let it listen for AMQP where they can, and call it NAME@HOST (RABBITMQ_NODENAME)",
			v.Text("node_name"), clusterAddress(v))
	}
	keys := []string{"etcd", "etcd_peer"}
	if p.remote.standIn == nil {
		keys = append(keys, "cluster")
	}
	for _, key := range keys {
		if err := tryAddress(v.Address(key+"_listen"), v.Text(key+"_address")); err != nil {
			return nil, fmt.Errorf("%s cannot be in a cluster: %w; its name says the host, and RABBITMQ_DIST_PORT moves the ports", v.Text("node_name"), err)
		}
	}
	return v, nil
}

var errNoEtcd = errors.New("this build has no etcd of its own: use one that has (docs/containers.md), or give cluster_listen and etcd_endpoints")

// tryAddress checks that this process can listen on listen, and reach itself at address.
func tryAddress(listen, address string) error {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	conn, err := net.DialTimeout("tcp", address, operatorTime)
	if err == nil {
		err = conn.Close()
	}
	return errors.Join(err, l.Close())
}

// becomeFirst restarts a single broker as a cluster of one, with its data. Nothing is stopped before everything is prepared.
func (p *program) becomeFirst(ctx context.Context, o order) (string, error) {
	name := p.values.Text("node_name")
	switch {
	case o.Node != "" && o.Node != name:
		return "", fmt.Errorf("the node there is called %s, not %s", name, o.Node)
	case p.running == nil:
		return "", fmt.Errorf("%s is stopped: run rabbitmqctl start_app on it", name)
	case p.running.cluster != nil: // another node was quicker
		return "", nil
	}
	switch _, err := clusterDir(p.values).Joined(); {
	case err == nil:
		return "", fmt.Errorf("%s has the certificate of another cluster in %s: repeat its rabbitmqctl join_cluster if that was interrupted, "+
			"or move that directory away", name, clusterDir(p.values))
	case !errors.Is(err, authority.ErrNone):
		return "", fmt.Errorf("%s cannot tell whether it has joined a cluster: %w", name, err)
	}
	if err := errors.Join(p.readSettings(), p.running.checkDurable(ctx)); err != nil {
		return "", err
	}
	v, err := p.readyForCluster(o.Far)
	if err != nil {
		return "", err
	}
	if err := beginCluster(v); err != nil {
		return "", err
	}
	if err := markByCookie(v); err != nil {
		return "", err
	}
	p.logger.Warn().Msg("a node joins: the broker starts again as the first node of a cluster, and its clients have to reconnect")
	if err = errors.Join(p.stopApp(), p.startApp(ctx)); p.running == nil {
		p.logger.Error().Err(err).Msg("the broker has not started again: rabbitmqctl start_app tries once more")
	}
	return "", err
}

// checkDurable fails if a restart would lose messages, other than those of exclusive queues.
func (s *server) checkDurable(ctx context.Context) error {
	_, said, err := s.broker.CallAPI(ctx, http.MethodGet, "/api/queues?columns=name,vhost,durable,exclusive,messages", nil)
	var queues []struct {
		Name, VHost        string
		Durable, Exclusive bool
		Messages           int64
	}
	if err == nil {
		err = json.Unmarshal([]byte(said), &queues)
	}
	for _, q := range queues {
		if !q.Durable && !q.Exclusive && q.Messages > 0 {
			return fmt.Errorf("the broker there restarts when the first node joins, and would lose the messages of the queue %q in vhost %q, "+
				"which is not durable: have them consumed, or purge it", q.Name, q.VHost)
		}
	}
	return err
}

// becomeTime bounds waiting for a broker that becomes the first node.
const becomeTime = 3 * time.Minute

// askToBeFirst has the node at an address carry out becomeFirst.
func askToBeFirst(ctx context.Context, cookie authority.Cookie, address string, o order) error {
	ctx, cancel := context.WithTimeout(ctx, becomeTime)
	defer cancel()
	wish, _ := json.Marshal(o) // it has only strings and booleans
	var refusal struct{ Reason string }
	status, err := askByCookie(ctx, cookie, address, http.MethodPost, "/control/become-first", wish, &refusal)
	if err != nil || status == http.StatusOK {
		return err
	}
	return errors.New(refusal.Reason)
}

// askByCookie sends a request to the node at an address as an operator, and decodes the answer into said. The connection ends with ctx.
func askByCookie(ctx context.Context, cookie authority.Cookie, address, method, path string, body []byte, said any) (status int, err error) {
	conn, err := cookie.Dial(ctx, address)
	if err != nil {
		return 0, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	r, err := http.NewRequestWithContext(ctx, method, "http://node"+path, bytes.NewReader(body))
	if err == nil {
		err = r.Write(conn)
	}
	if err != nil {
		return 0, err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), r)
	if err != nil {
		return 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	return answer.StatusCode, json.NewDecoder(answer.Body).Decode(said)
}
