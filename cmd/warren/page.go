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

// addPage puts the web page at the address of the HTTP API, unless the settings leave it out.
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
		Key: key.get, Agree: key.agree, Life: time.Duration(s.values.Number("management.login_session_timeout")) * time.Minute,
		Headers: config.ManagementRules.Headers, Issuers: issuersOf(config.ManagementRules.Login), Prefix: config.ManagementPrefix,
	})
}

// issuersOf returns the origins that a page gets tokens from, by what it is told.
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

// sessionKeyName is where the metadata has the key. What the broker does not know there it leaves alone.
const sessionKeyName = "page/session-key"

// sessionKey is the key that the page's sessions are sealed with. It lies in the metadata, so that a session holds on all nodes, and is
// seen on its way to the broker. Until it is there the node has one of its own.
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

// agreeTime is how long somebody who logs in waits for the metadata. If they cannot be changed, sessions hold on this node.
const agreeTime = 2 * time.Second

// agree puts the key of this node into the metadata, unless there is one. Versions before format.V3 would find what they do not know.
func (k *sessionKey) agree(ctx context.Context) {
	k.mu.Lock()
	own, shared := k.current, k.shared
	k.mu.Unlock()
	if shared || k.Store == nil || k.upgrade == nil || k.upgrade.Format() < format.V3 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, agreeTime)
	defer cancel()
	_, _ = k.Commit(ctx, meta.Txn{ // whoever was first is seen by see
		Guards: []meta.Guard{{Key: sessionKeyName}}, Ops: []meta.Op{{Key: sessionKeyName, Value: own[:]}},
	}, nil)
}
