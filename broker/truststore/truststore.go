// Package truststore holds the individually trusted certificates, from a directory or an HTTP server, like RabbitMQ's plugin of that name.
//
//  1. Store.Trusts is called for a client certificate that no authority vouches for.
//  2. Store.Follow reloads the lists at an interval. A source that cannot be read keeps its previous list.
//  3. A caller that finds the lists overdue waits for them only once and briefly; the previous lists apply in the meantime.
//
// It checks neither a certificate's validity period nor its signer.
package truststore

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/plaintext"
)

// Source is where certificates come from.
type Source interface {
	// List returns the current certificates; before is the previous result. Unreadable certificates are omitted and passed to failed.
	List(ctx context.Context, before map[string]*x509.Certificate, failed func(error)) (map[string]*x509.Certificate, error)
	// String names the source for the log.
	String() string
}

// Store holds the certificates trusted by several sources. It is safe for concurrent use.
type Store struct {
	// Sources are read in order.
	Sources []Source
	// Every is the reload interval; 0: they are read once.
	Every time.Duration
	// Failed is called with read errors, once for as long as an error persists.
	Failed func(error)

	mu      sync.Mutex // guards what follows
	lists   []map[string]*x509.Certificate
	trusted map[[sha256.Size]byte]bool
	told    map[string]bool
	read    time.Time
	reading chan struct{} // closed when the reload is done; nil if none is in progress
	slow    bool          // a caller timed out waiting for this reload
}

// patience is how long a client waits for a slow source.
const patience = 2 * time.Second

// Trusts reports whether a certificate is among those that are trusted.
func (s *Store) Trusts(certificate *x509.Certificate) bool {
	s.mu.Lock()
	if s.read.IsZero() || s.Every > 0 && time.Since(s.read) >= s.Every {
		s.begin()
	}
	reading, slow := s.reading, s.slow
	s.mu.Unlock()
	if reading != nil && !slow {
		select {
		case <-reading:
		case <-time.After(patience):
			s.mu.Lock()
			s.slow = s.reading == reading
			s.mu.Unlock()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trusted[sha256.Sum256(certificate.Raw)]
}

// Refresh reloads the sources now. A reload already in progress may have missed a change, so Refresh waits for it and starts another.
func (s *Store) Refresh() {
	s.mu.Lock()
	reading := s.reading
	s.mu.Unlock()
	if reading != nil {
		<-reading
	}
	s.mu.Lock()
	s.begin()
	reading = s.reading
	s.mu.Unlock()
	<-reading
}

// Follow reads the sources now, and again whenever Every has passed, until ctx ends. So a removal is known even if no client connects
// before the source becomes unreachable.
func (s *Store) Follow(ctx context.Context) {
	for s.Refresh(); s.Every > 0; s.Refresh() {
		select {
		case <-time.After(s.Every):
		case <-ctx.Done():
			return
		}
	}
}

// Certificates returns the trusted certificates by name, which is the file name if they come from files.
func (s *Store) Certificates() map[string]*x509.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]*x509.Certificate{}
	for _, list := range s.lists {
		maps.Copy(all, list)
	}
	return all
}

// begin starts a reload unless one is in progress. The caller holds mu.
func (s *Store) begin() {
	if s.reading != nil {
		return
	}
	s.reading, s.slow = make(chan struct{}), false
	if s.lists == nil {
		s.lists = make([]map[string]*x509.Certificate, len(s.Sources))
	}
	go s.readAll(slices.Clone(s.lists))
}

func (s *Store) readAll(lists []map[string]*x509.Certificate) {
	told := map[string]bool{}
	for i, source := range s.Sources {
		failed := func(err error) { s.tell(fmt.Errorf("trust store, %s: %w", source, err), told) }
		list, err := source.List(context.Background(), lists[i], failed)
		if err != nil {
			failed(err)
		} else {
			lists[i] = list
			s.apply(lists) // now: the next source may hang
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told, s.read = told, time.Now()
	close(s.reading)
	s.reading = nil
}

// apply makes the lists the trusted ones.
func (s *Store) apply(lists []map[string]*x509.Certificate) {
	trusted := map[[sha256.Size]byte]bool{}
	for _, list := range lists {
		for _, certificate := range list {
			trusted[sha256.Sum256(certificate.Raw)] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lists, s.trusted = slices.Clone(lists), trusted
}

// tell reports an error unless the previous reload reported it too.
func (s *Store) tell(err error, told map[string]bool) {
	told[err.Error()] = true
	if s.Failed != nil && !s.told[err.Error()] {
		s.Failed(err)
	}
}

// parse reads the one certificate that a text holds.
func parse(text []byte) (*x509.Certificate, error) {
	block, rest := pem.Decode(plaintext.Of(text))
	if block == nil || block.Type != "CERTIFICATE" || strings.TrimSpace(string(rest)) != "" {
		return nil, errors.New("wants one certificate as PEM, and nothing else")
	}
	return x509.ParseCertificate(block.Bytes)
}
