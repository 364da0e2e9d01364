package broker

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/sealing"
)

// resealing has what this node keeps sealed anew after a vhost has got another key: each node goes through its own copies, one group after another.
type resealing struct {
	mu       sync.Mutex        // guards what follows
	done     map[string]uint32 // the number of the newest key of a vhost when that was last finished
	progress cluster.Resealing
}

// Between two looks at whether there is something to be sealed anew. What was under way when the key changed has arrived by then.
const resealPause = 10 * time.Second

// resealedFile is the file in the data directory that has what is done.
const resealedFile = "sealed-anew.json"

func (b *Broker) reseal() {
	r := &b.resealing
	r.load(b.resealedPath())
	for b.await(time.After(resealPause)) {
		if renewer := b.keys.Renewer(); renewer != nil && !r.has(renewer.Newest) && b.resealAll(renewer) {
			r.finish(renewer.Newest, b.resealedPath())
		}
	}
}

// resealAll goes through all groups, and tells whether that was all of them.
func (b *Broker) resealAll(renewer *sealing.Renewer) bool {
	list := slices.SortedFunc(maps.Values(*b.groups.open.Load()), func(a, b *group.Group) int { return int(a.ID) - int(b.ID) })
	b.config.Logger.Info().Int("groups", len(list)).Msg("messages are sealed anew with the newest keys of their vhosts")
	for i, g := range list {
		b.resealing.tell(len(list)-i, renewer.Renewed, renewer.Left)
		if err := g.Renew(b.running, renewer.Records); err != nil {
			b.config.Logger.Warn().Err(err).Uint64("group", g.ID).Msg("messages are not sealed anew yet")
			return false
		}
	}
	b.resealing.tell(0, renewer.Renewed, renewer.Left)
	b.config.Logger.Info().Uint64("messages", renewer.Renewed).Uint64("unreadable", renewer.Left).Msg("messages were sealed anew")
	return b.running.Err() == nil
}

func (r *resealing) tell(groups int, messages, unreadable uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = cluster.Resealing{Groups: groups, Messages: messages, Unreadable: unreadable}
}

// has reports whether nothing is to be done.
func (r *resealing) has(wanted map[string]uint32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for vhost, number := range wanted {
		if r.done[vhost] != number {
			return false
		}
	}
	return true
}

// resealedPath is where it is kept what is done, "" if the broker keeps nothing.
func (b *Broker) resealedPath() string {
	if b.config.Log == nil || b.config.DataDir == "" {
		return ""
	}
	return filepath.Join(b.config.DataDir, resealedFile)
}

// load reads what is done. If that is not known it is done again.
func (r *resealing) load(path string) {
	var done map[string]uint32
	if text, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(text, &done)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done = map[string]uint32{}
	maps.Copy(r.done, done)
}

// finish notes what is done, also for the next start.
func (r *resealing) finish(done map[string]uint32, path string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.done, done)
	if text, err := json.Marshal(r.done); err == nil && path != "" {
		_ = os.WriteFile(path, text, 0o600) // without it, it is done again
	}
}

// resealed tells how far it is.
func (b *Broker) resealed(vhost string) cluster.Resealing {
	v := b.editor.Catalog().VHost(vhost)
	b.resealing.mu.Lock()
	defer b.resealing.mu.Unlock()
	p := b.resealing.progress
	p.Done = v == nil || len(v.Keys) < 2 || b.resealing.done[vhost] == v.Keys[len(v.Keys)-1].Number
	return p
}
