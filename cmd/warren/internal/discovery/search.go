package discovery

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// Options are what a Search needs in addition to its Plan.
type Options struct {
	Cookie  authority.Cookie
	Listen  string     // the node's cluster port; its peers have the same, unless Nearby or their names say otherwise
	Address string     // where they reach it
	Nearby  nodes.List // the nodes on this machine
	// Resolve returns the addresses of Plan.Hostname, as net.Resolver.LookupNetIP does.
	Resolve func(ctx context.Context, network, host string) ([]netip.Addr, error)
	Logger  zerolog.Logger
}

// Search is a node that waits for its peers. It answers them in the background.
type Search struct {
	Options
	plan     *Plan
	self     atomic.Pointer[authority.Waiting] // the reply to peers
	listener net.Listener
	stop     context.CancelFunc
	runs     sync.WaitGroup
}

// Verdict is what a node does after it has asked its peers: one of three things.
type Verdict struct {
	Join  []string // addresses of nodes that are in a cluster
	Begin bool     // it is to found the cluster
	Wait  string   // why it has to wait
}

// Open listens for peers.
func Open(plan *Plan, o Options) (*Search, error) {
	newcomer, err := authority.NewNewcomer(o.Cookie, o.Logger)
	if err != nil {
		return nil, err
	}
	s := &Search{Options: o, plan: plan}
	s.self.Store(&authority.Waiting{Node: plan.Self, Process: rand.Text(), Seed: cmp.Or(plan.Seed, plan.Self)})
	if s.listener, err = net.Listen("tcp", o.Listen); err != nil {
		return nil, fmt.Errorf("listening for other nodes: %w", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	for range answeringMax {
		s.runs.Go(func() { s.answer(ctx, newcomer) })
	}
	return s, nil
}

const (
	askTime     = 5 * time.Second  // for asking the peers
	resolveTime = 20 * time.Second // for DNS lookups: a silent name server takes five seconds before the next is asked
)

// Ask asks all peers concurrently. Only one goroutine may call it.
func (s *Search) Ask(ctx context.Context) Verdict {
	addresses, err := s.addresses(ctx)
	if err != nil {
		return Verdict{Wait: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers := make([]answer, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			w, err := s.Cookie.Meet(ctx, address)
			answers[i] = answer{address, w, err}
		})
	}
	asking.Wait()
	self := *s.self.Load()
	self.Seed = s.plan.seed(answers)
	s.self.Store(&self)
	return s.plan.decide(self, answers)
}

// Close frees the port.
func (s *Search) Close() error {
	s.stop()
	defer s.runs.Wait()
	return s.listener.Close()
}

// answeringMax is how many peers are answered at a time; the others wait in the listener's backlog.
const answeringMax = 8

func (s *Search) answer(ctx context.Context, newcomer *authority.Newcomer) {
	for ctx.Err() == nil {
		conn, err := s.listener.Accept()
		if err != nil {
			select { // closed, or temporarily out of file descriptors
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			continue
		}
		keep := context.AfterFunc(ctx, func() { _ = conn.Close() })
		newcomer.Answer(conn, *s.self.Load())
		keep()
		_ = conn.Close()
	}
}

// addresses returns where the peers listen now. This node's own address may be among them.
func (s *Search) addresses(ctx context.Context) (list []string, err error) {
	for _, peer := range s.plan.Peers {
		_, address := nodes.Address(peer, s.Address)
		if near, _ := s.Nearby.Find(peer, ""); near != nil && near.Address != "" { // nil if several match
			address = near.Address
		}
		list = append(list, address)
	}
	if s.plan.Hostname == "" {
		return list, nil
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	ips, err := s.Resolve(ctx, "ip", s.plan.Hostname)
	if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() }) { // the IPv6 addresses are the same nodes
		ips = slices.DeleteFunc(ips, func(ip netip.Addr) bool { return !ip.Unmap().Is4() })
	}
	for _, ip := range ips {
		_, address := nodes.Address(ip.Unmap().String(), s.Address)
		list = append(list, address)
	}
	slices.Sort(list)
	return list, err
}

// answer is a peer's answer: it is waiting, or it is in a cluster (waiting and err are nil), or it gave none.
type answer struct {
	address string
	waiting *authority.Waiting
	err     error
}

// failure explains why there is no answer.
func (a *answer) failure() string {
	if strings.HasSuffix(a.err.Error(), "tls: no application protocol") { // crypto/tls has no error value for a received alert
		return a.address + " admits no node: it is stopped, alone, or waits for its own cluster, as its log says. If that cluster is lost, " +
			"recover it with warren cluster recover, or empty that node's data directory"
	}
	return a.err.Error()
}

// seed returns the node that is to found the cluster.
func (p *Plan) seed(answers []answer) string {
	least := p.Self
	for _, a := range answers {
		if a.waiting != nil {
			least = min(least, a.waiting.Node)
		}
	}
	return cmp.Or(p.Seed, least)
}

// decide lets the seed found a cluster only if there is no sign that one exists, or that another node might found one.
func (p *Plan) decide(self authority.Waiting, answers []answer) (v Verdict) {
	var reasons []string
	waiting, doubt := map[string]string{self.Node: self.Process}, false
	for _, a := range answers {
		switch w := a.waiting; {
		case a.err != nil:
			reasons, doubt = append(reasons, a.failure()), doubt || p.Hostname != "" || !absent(a.err)
		case w == nil:
			v.Join = append(v.Join, a.address)
		case cmp.Or(waiting[w.Node], w.Process) != w.Process:
			reasons, doubt = append(reasons, "two nodes are called "+w.Node), true
		case w.Seed != self.Seed && w.Node != self.Node:
			reasons, doubt = append(reasons, fmt.Sprintf("%s expects %s to begin it", w.Node, w.Seed)), true
		default:
			waiting[w.Node] = w.Process
		}
	}
	if len(v.Join) > 0 {
		return v
	}
	if self.Seed == self.Node && !doubt && len(waiting) >= p.Size {
		return Verdict{Begin: true}
	}
	if p.Hostname != "" && slices.ContainsFunc(answers, func(a answer) bool { return absent(a.err) }) {
		reasons = append(reasons, "every address of "+p.Hostname+" has to answer: start that node, or take its address out of the DNS")
	}
	if p.Unlisted {
		reasons = append(reasons, p.Self+" is not in the list: list every node by the name that it has (node_name, RABBITMQ_NODENAME)")
	}
	state := fmt.Sprintf("%s begins the cluster when %s (%s), and %s", self.Seed, english.Count(p.Size, "node waits", "nodes wait"), sizeKey, english.Count(len(waiting), "does", "do"))
	return Verdict{Wait: strings.Join(append([]string{state}, reasons...), "; ")}
}

// absent reports whether connecting failed. A peer that accepts the connection but gives no answer may be in a cluster.
func absent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}
