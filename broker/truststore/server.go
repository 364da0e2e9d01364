package truststore

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Server is an HTTP source of certificates: GET URL returns {"certificates": [{"id": ID, "path": PATH}]}, and GET URL/PATH one of them. A
// certificate with a known id is not fetched again; without an id, its path is its id.
type Server struct {
	URL     string
	Client  *http.Client
	Timeout time.Duration // of each request

	modified string // Last-Modified of the last complete list
}

const (
	listMax        = 16 << 20 // bytes of a list
	certificateMax = 1 << 20  // and of a certificate
)

// String implements Source. It redacts a password in the URL.
func (s *Server) String() string {
	at, err := url.Parse(s.URL)
	if err != nil {
		return "its server"
	}
	return at.Redacted()
}

// List implements Source.
func (s *Server) List(ctx context.Context, before map[string]*x509.Certificate, failed func(error)) (map[string]*x509.Certificate, error) {
	text, header, err := s.get(ctx, s.URL, s.modified, listMax)
	if errors.Is(err, errSame) {
		return before, nil
	}
	if err != nil {
		return nil, err
	}
	var answer struct {
		Certificates []struct {
			ID   json.RawMessage
			Path string
		}
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, fmt.Errorf("the list is none: %w", err)
	}
	list, whole := map[string]*x509.Certificate{}, true
	for _, c := range answer.Certificates {
		id := cmp.Or(string(c.ID), c.Path)
		_ = json.Unmarshal(c.ID, &id) // a number stays as it is written
		certificate := before[id]
		if certificate == nil {
			if certificate, err = s.fetch(ctx, c.Path); err != nil {
				failed(fmt.Errorf("%s: %w", id, err))
				whole = false
				continue
			}
		}
		list[id] = certificate
	}
	if s.modified = ""; whole && isSettled(header) {
		s.modified = header.Get("Last-Modified")
	}
	return list, nil
}

// isSettled reports whether an answer was made after the second of its Last-Modified. Within that second the list may change again, and keep
// the time (RFC 9110, 8.8.2.2).
func isSettled(header http.Header) bool {
	date, _ := http.ParseTime(header.Get("Date"))
	modified, _ := http.ParseTime(header.Get("Last-Modified"))
	return date.After(modified)
}

func (s *Server) fetch(ctx context.Context, path string) (*x509.Certificate, error) {
	text, _, err := s.get(ctx, strings.TrimRight(s.URL, "/")+"/"+strings.TrimLeft(path, "/"), "", certificateMax)
	if err != nil {
		return nil, err
	}
	return parse(text)
}

// errSame means that the list has not changed.
var errSame = errors.New("not modified")

func (s *Server) get(ctx context.Context, at, since string, most int64) ([]byte, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return nil, nil, err
	}
	if since != "" {
		request.Header.Set("If-Modified-Since", since)
	}
	answer, err := s.Client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	switch answer.StatusCode {
	case http.StatusNotModified:
		return nil, nil, errSame
	case http.StatusOK:
	default:
		return nil, nil, fmt.Errorf("the server answers %s", answer.Status)
	}
	text, err := io.ReadAll(http.MaxBytesReader(nil, answer.Body, most))
	return text, answer.Header, err
}
