// Package truststore owns which certificates are trusted for their own sake: those of a directory, or of a server that tells
// which there are. It is what RabbitMQ's plugin of that name does.
//
//  1. Store.Trusts is asked about a client's certificate that no authority vouches for.
//  2. Lists are read anew when Every has passed, by whoever asks then. A source that cannot be read keeps what it had.
//  3. Whoever asks waits for a slow source once and not for long: the list from before holds meanwhile.
//
// It never looks at the time that a certificate is good for, nor at who signed it.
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
	// List returns what there is now, with what was there before at hand. Certificates that cannot be read are left out and told.
	List(ctx context.Context, before map[string]*x509.Certificate, failed func(error)) (map[string]*x509.Certificate, error)
	// String names the source for whoever reads the log.
	String() string
}

// Store is what several sources trust. It is safe for concurrent use.
type Store struct {
	// Sources are asked one after the other.
	Sources []Source
	// Every is how often they are; 0 is once.
	Every time.Duration
	// Failed is told what cannot be read, once for as long as it stays the same.
	Failed func(error)

	mu      sync.Mutex // guards what follows
	lists   []map[string]*x509.Certificate
	trusted map[[sha256.Size]byte]bool
	told    map[string]bool
	read    time.Time
	reading chan struct{} // closed when the sources are read; nil while nobody reads them
	slow    bool          // whoever waited for that gave up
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

// Refresh reads the sources now. If somebody does already, they may have been read before what has changed since: then they are read again.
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

// Certificates are those that are trusted, by their names, which are those of files where there are any.
func (s *Store) Certificates() map[string]*x509.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]*x509.Certificate{}
	for _, list := range s.lists {
		maps.Copy(all, list)
	}
	return all
}

// begin has the sources read, unless somebody does. The caller holds mu.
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
	told, trusted := map[string]bool{}, map[[sha256.Size]byte]bool{}
	for i, source := range s.Sources {
		failed := func(err error) { s.tell(fmt.Errorf("trust store, %s: %w", source, err), told) }
		list, err := source.List(context.Background(), lists[i], failed)
		if err != nil {
			failed(err)
		} else {
			lists[i] = list
		}
		for _, certificate := range lists[i] {
			trusted[sha256.Sum256(certificate.Raw)] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lists, s.trusted, s.told, s.read = lists, trusted, told, time.Now()
	close(s.reading)
	s.reading = nil
}

// tell says what is wrong, unless that was said the last time too.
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
