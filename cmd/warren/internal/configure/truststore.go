package configure

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/broker/truststore"
)

// OpenTrustStore returns the store of individually trusted certificates, nil if none is configured.
func OpenTrustStore(v *settings.Values, failed func(error)) (*truststore.Store, error) {
	const prefix = "trust_store"
	directory, server := v.Text(prefix+".directory"), v.Text(prefix+".url")
	providers := ordered(v, prefix+".providers")
	if len(providers) == 0 && directory == "" && server == "" {
		return nil, nil
	}
	wants := func(kind, value string) bool {
		return slices.Contains(providers, kind) || len(providers) == 0 && value != ""
	}
	s := &truststore.Store{Every: v.Time(prefix+".refresh_interval", time.Second), Failed: failed}
	if wants("file", directory) {
		if directory == "" {
			return nil, errors.New("trust_store.providers names file, which wants trust_store.directory")
		}
		s.Sources = append(s.Sources, truststore.Directory(directory))
	}
	if wants("http", server) {
		if at, err := url.Parse(server); err != nil || at.Host == "" {
			return nil, errors.New("trust_store.url: is no URL such as https://certificates.example.org/trusted")
		}
		config, err := ClientTLS(v, prefix+".ssl_options")
		if err != nil {
			return nil, err
		}
		limit := milliseconds(v, prefix+".https_request_timeout")
		s.Sources = append(s.Sources, &truststore.Server{URL: server, Timeout: limit, Client: &http.Client{Transport: overHTTP(config, limit)}})
	}
	return s, nil
}
