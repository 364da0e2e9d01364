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

// resealing tracks the re-encryption of stored messages after a vhost's key is rotated. Each node processes its own copies, one group at a time.
type resealing struct {
	mu       sync.Mutex        // guards what follows
	done     map[string]uint32 // by vhost: the newest key number at the last completed pass
	progress cluster.Resealing
}

// resealPause is the interval between checks for messages to re-encrypt, and how long a pass waits after the check that found a new key:
// messages in flight when the key changed have been applied by then.
const resealPause = 5 * time.Second

// resealPauseMax is how far the pause grows while passes fail: each reads all messages.
const resealPauseMax = 15 * time.Minute

// resealedFile is the file in the data directory that records the completed passes.
const resealedFile = "sealed-anew.json"

func (b *Broker) reseal() {
	r := &b.resealing
	r.load(b.resealedPath())
	for pause := resealPause; b.await(time.After(pause)); {
		switch renewer := b.keys.Renewer(); {
		case renewer == nil || r.has(renewer.Newest):
			pause = resealPause
		case b.await(time.After(resealPause)) && b.resealAll(renewer):
			r.finish(renewer.Newest, b.resealedPath())
			pause = resealPause
		default:
			pause = min(2*pause, resealPauseMax)
		}
	}
}

// resealAll re-encrypts all groups, and reports whether it finished. A group that fails does not hold up the others.
func (b *Broker) resealAll(renewer *sealing.Renewer) bool {
	open, closed := *b.groups.open.Load(), b.groups.copies.Damage()
	maps.DeleteFunc(closed, func(id uint64, _ error) bool { return open[id] != nil })
	list := slices.SortedFunc(maps.Values(open), func(a, b *group.Group) int { return int(a.ID) - int(b.ID) })
	b.config.Logger.Info().Int("groups", len(list)).Msg("messages are sealed anew with the newest keys of their vhosts")
	left := len(list) + len(closed) // a damaged copy that is closed keeps the old key
	for _, g := range list {
		b.resealing.tell(left, renewer.Renewed, renewer.Left)
		switch err := g.Renew(b.running, renewer.Records); {
		case b.running.Err() != nil:
			return false
		case err != nil:
			b.config.Logger.Warn().Err(err).Uint64("group", g.ID).Msg("messages are not sealed anew yet")
		default:
			left--
		}
	}
	if b.resealing.tell(left, renewer.Renewed, renewer.Left); left > 0 {
		return false
	}
	b.config.Logger.Info().Uint64("messages", renewer.Renewed).Uint64("unreadable", renewer.Left).Msg("messages were sealed anew")
	return b.running.Err() == nil
}

func (r *resealing) tell(groups int, messages, unreadable uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = cluster.Resealing{Groups: groups, Messages: messages, Unreadable: unreadable}
}

// has reports whether the passes for all wanted keys are complete.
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

// resealedPath returns the path of resealedFile, or "" if the broker is not persistent.
func (b *Broker) resealedPath() string {
	if b.config.Log == nil || b.config.DataDir == "" {
		return ""
	}
	return filepath.Join(b.config.DataDir, resealedFile)
}

// load reads the completed passes. If the file is unreadable they are repeated.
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

// finish records a completed pass, in memory and for the next start.
func (r *resealing) finish(done map[string]uint32, path string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.done, done)
	if text, err := json.Marshal(r.done); err == nil && path != "" {
		_ = os.WriteFile(path, text, 0o600) // on failure the pass is repeated after a restart
	}
}

// resealed returns the progress of re-encryption for a vhost.
func (b *Broker) resealed(vhost string) cluster.Resealing {
	v := b.editor.Catalog().VHost(vhost)
	b.resealing.mu.Lock()
	defer b.resealing.mu.Unlock()
	p := b.resealing.progress
	p.Done = v == nil || len(v.Keys) < 2 || b.resealing.done[vhost] == v.Keys[len(v.Keys)-1].Number
	return p
}
