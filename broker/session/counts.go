package session

import (
	"encoding/json"
	"fmt"
)

// The limits on a user's connections and channels, and on a vhost's connections, apply to the whole cluster. Each node sends its own counts
// to the others when they change, and adds up the latest counts it has received. A count that is subject to a limit is sent before the
// client receives open-ok, so a limit can only be exceeded by concurrent opens on several nodes.

// The kinds of counts. Each is kept per vhost or user name.
const (
	ofVHost    = iota // connections to a vhost
	ofUser            // connections of a user
	channelsOf        // channels of a user
	kindsOfCounts
)

// counts holds numbers by kind and name. Zeros are omitted.
type counts [kindsOfCounts]map[string]int

func newCounts() (t counts) {
	for kind := range t {
		t[kind] = map[string]int{}
	}
	return t
}

// set stores a count.
func (t *counts) set(kind int, name string, n int) {
	if n > 0 {
		t[kind][name] = n
	} else {
		delete(t[kind], name)
	}
}

// countsMessage is the JSON that nodes exchange: either all counts, or those that have changed, including those that fell to 0.
type countsMessage struct {
	All     bool   `json:"all"`
	Life    uint64 `json:"life,omitempty"` // of the sending node; 0: unknown
	Numbers counts `json:"numbers"`
	// Limits is the update from limits.Rates. A node that does not know the field ignores it.
	Limits json.RawMessage `json:"limits,omitempty"`
}

// sharing is what a Registry knows of other nodes.
type sharing struct {
	stirred chan struct{}            // capacity 1: a count has changed; nil: there are no other nodes
	life    uint64                   // of this node
	news    counts                   // changes not yet sent
	others  map[uint64]*remoteCounts // the counts received from other nodes
	lives   map[uint64]uint64        // current life of each live node: connections of other lives are gone
	tell    func()
}

// remoteCounts is the counts that another node has sent in one of its lives.
type remoteCounts struct {
	life uint64
	counts
}

// Share makes the limits include the counts of other nodes. life is this node's life. The returned channel is signalled when Counts has
// changes, and tell is called when they must be sent immediately.
func (g *Registry) Share(life uint64, tell func()) (stirred <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stirred, g.news, g.others, g.life, g.tell = make(chan struct{}, 1), newCounts(), map[uint64]*remoteCounts{}, life, tell
	return g.stirred
}

// tellAtOnce sends the changed counts to the other nodes immediately, if they are subject to a limit.
func (g *Registry) tellAtOnce(counts bool) {
	if counts && g.stirred != nil {
		g.tell()
	}
}

// count adds n to a count. The lock is held.
func (g *Registry) count(kind int, name string, n int) {
	n += g.here[kind][name]
	g.here.set(kind, name, n)
	if g.stirred == nil {
		return
	}
	g.news[kind][name] = n
	select {
	case g.stirred <- struct{}{}:
	default:
	}
}

// everywhere returns the sum of a count over all nodes. The lock is held.
func (g *Registry) everywhere(kind int, name string) int64 {
	n := g.here[kind][name]
	for node, there := range g.others {
		if life, lives := g.lives[node]; lives && (there.life == 0 || there.life >= life) {
			n += there.counts[kind][name]
		}
	}
	return int64(n)
}

// Counts returns the message for other nodes: all counts, or those that have changed since the changes were last fetched. It returns nil if
// there are no changes.
func (g *Registry) Counts(all bool) []byte {
	limits := g.Rates.News(all)
	g.mu.Lock()
	defer g.mu.Unlock()
	t := countsMessage{All: all, Life: g.life, Numbers: g.here, Limits: limits}
	if !all {
		t.Numbers, g.news = g.news, newCounts()
		if len(t.Numbers[ofVHost])+len(t.Numbers[ofUser])+len(t.Numbers[channelsOf]) == 0 && limits == nil {
			return nil
		}
	}
	data, err := json.Marshal(t)
	if err != nil {
		bug("tallies cannot be written: %v", err)
	}
	return data
}

// Told applies the Counts of another node.
func (g *Registry) Told(node uint64, data []byte) error {
	var t countsMessage
	if err := json.Unmarshal(data, &t); err != nil {
		return fmt.Errorf("tallies of node %d: %w", node, err)
	}
	if t.Limits != nil {
		if err := g.Rates.Hear(node, t.Limits); err != nil {
			return err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.others[node]
	if t.All || known == nil || known.life != t.Life {
		known = &remoteCounts{t.Life, newCounts()}
	}
	for kind, numbers := range t.Numbers {
		for name, n := range numbers {
			known.set(kind, name, n)
		}
	}
	g.others[node] = known
	return nil
}

// Alive sets the live nodes and the current life of each.
func (g *Registry) Alive(nodes map[uint64]uint64) {
	g.Rates.Alive(nodes)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lives = nodes
}

// Forget drops the counts of nodes that have been removed from the cluster. Those of other dead nodes are kept, since they may only appear to be down.
func (g *Registry) Forget(belongs func(node uint64) bool) {
	for _, node := range g.silent() {
		if !belongs(node) {
			g.mu.Lock()
			delete(g.others, node)
			g.mu.Unlock()
		}
	}
}

// silent returns the nodes that have sent counts but are not alive.
func (g *Registry) silent() (list []uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for node := range g.others {
		if _, lives := g.lives[node]; !lives {
			list = append(list, node)
		}
	}
	return list
}

func bug(format string, values ...any) { panic("session: " + fmt.Sprintf(format, values...)) }
