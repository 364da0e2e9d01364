package main

import (
	"context"
	"crypto/rand"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/cmd/warren/internal/page"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// addPage serves the web page at the address of the HTTP API, unless the settings disable it.
func (s *server) addPage(config *broker.Config) {
	if !s.values.Boolean("management.page") {
		return
	}
	key := &sessionKey{Store: config.Meta, upgrade: config.Upgrade}
	_, _ = rand.Read(key.current[:]) // it does not fail
	if config.Meta != nil {
		config.Meta = key
	}
	config.ManagementRules.Page = page.New(page.Options{
		Key: key.get, Agree: key.agree, Life: s.values.Time("management.login_session_timeout", time.Minute),
		Headers: config.ManagementRules.Headers, Issuers: issuersOf(config.ManagementRules.Login), Prefix: config.ManagementPrefix,
	})
}

// issuersOf returns the origins from which the page gets tokens, according to its login settings.
func issuersOf(login map[string]any) (origins []string) {
	servers, _ := login["oauth_resource_servers"].(map[string]any)
	for _, server := range servers {
		about, _ := server.(map[string]any)
		for _, field := range []string{"oauth_metadata_url", "oauth_provider_url"} {
			text, _ := about[field].(string)
			if at, err := url.Parse(text); err == nil && at.Host != "" {
				origins = append(origins, at.Scheme+"://"+at.Host)
			}
		}
	}
	slices.Sort(origins)
	return slices.Compact(origins)
}

// sessionKeyName is the key's name in the metadata. The broker ignores names there that it does not know.
const sessionKeyName = "page/session-key"

// sessionKey is the key that the page's sessions are sealed with. It is stored in the metadata, so that a session is valid on all nodes,
// and is picked up by wrapping the broker's meta.Store. Until it is there, the node uses a key of its own.
type sessionKey struct {
	meta.Store // nil: nothing is kept
	upgrade    format.Upgrade

	mu      sync.Mutex // guards what follows
	current [page.KeySize]byte
	shared  bool
}

// Load implements meta.Store.
func (k *sessionKey) Load(ctx context.Context, watch func(meta.Event)) ([]meta.KV, int64, error) {
	pairs, revision, err := k.Store.Load(ctx, func(e meta.Event) {
		k.see(e.Changes)
		watch(e)
	})
	k.see(pairs)
	return pairs, revision, err
}

func (k *sessionKey) see(pairs []meta.KV) {
	for i := range pairs {
		if pairs[i].Key == sessionKeyName && len(pairs[i].Value) == page.KeySize {
			k.mu.Lock()
			k.current, k.shared = [page.KeySize]byte(pairs[i].Value), true
			k.mu.Unlock()
		}
	}
}

func (k *sessionKey) get() [page.KeySize]byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.current
}

// agreeTime is how long a login waits for the metadata. If they cannot be changed, sessions are valid only on this node.
const agreeTime = 2 * time.Second

// agree puts the key of this node into the metadata, unless there is one. It waits for format.V3: earlier versions do not know the key.
func (k *sessionKey) agree(ctx context.Context) {
	k.mu.Lock()
	own, shared := k.current, k.shared
	k.mu.Unlock()
	if shared || k.Store == nil || k.upgrade == nil || k.upgrade.Format() < format.V3 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, agreeTime)
	defer cancel()
	_, _ = k.Commit(ctx, meta.Txn{ // see picks up the key of whichever node was first
		Guards: []meta.Guard{{Key: sessionKeyName}}, Ops: []meta.Op{{Key: sessionKeyName, Value: own[:]}},
	}, nil)
}
