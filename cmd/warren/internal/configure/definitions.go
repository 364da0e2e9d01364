package configure

import (
	"context"
	"crypto/sha1" //nolint:gosec // an operator may want it, and it guards nothing
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
)

// The settings that say where definitions are.
var definitionPaths = []string{"load_definitions", "management.load_definitions", "definitions.local.path"}

const (
	definitionURL  = "definitions.https.url"
	definitionTime = 30 * time.Second // to fetch them
	definitionMax  = 256 << 20        // bytes of them
)

// HasDefinitions reports whether a start imports definitions.
func HasDefinitions(v *settings.Values) bool {
	return fromWeb(v) || slices.ContainsFunc(definitionPaths, func(key string) bool { return v.Text(key) != "" })
}

// fromWeb reports whether they come over HTTP.
func fromWeb(v *settings.Values) bool {
	return strings.HasPrefix(v.Text("definitions.import_backend"), "http") && v.Text(definitionURL) != ""
}

// LoadDefinitions reads the definitions that a start imports. mark is their hash, if unchanged definitions are to be skipped.
func LoadDefinitions(ctx context.Context, v *settings.Values) (list []broker.Definitions, mark string, err error) {
	seen := map[string]bool{}
	for _, key := range definitionPaths {
		path := v.Text(key)
		if path == "" || seen[path] {
			continue
		}
		seen[path] = true
		found, err := readDefinitions(path)
		if err != nil {
			return nil, "", fmt.Errorf("%s: %w", key, err)
		}
		list = append(list, found...)
	}
	if fromWeb(v) {
		text, err := fetchDefinitions(ctx, v)
		if err != nil {
			return nil, "", fmt.Errorf("%s: %w", definitionURL, err)
		}
		list = append(list, broker.Definitions{Name: definitionURL, Text: text})
	}
	if v.Boolean("definitions.skip_if_unchanged") && len(list) > 0 {
		mark = markOf(list, v.Text("definitions.hashing.algorithm"))
	}
	return list, mark, nil
}

// readDefinitions reads a file, or all files of a directory in the order of their names.
func readDefinitions(path string) (list []broker.Definitions, err error) {
	names := []string{path}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		if names, err = settings.FilesIn(path, "[^.]*"); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		list = append(list, broker.Definitions{Name: name, Text: text})
	}
	return list, nil
}

// definitionHashes are what definitions.hashing.algorithm can be.
var definitionHashes = map[string]func() hash.Hash{
	"sha": sha1.New, "sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
}

// markOf is a hash over all definitions, with its algorithm.
func markOf(list []broker.Definitions, algorithm string) string {
	h := definitionHashes[algorithm]()
	for _, d := range list {
		fmt.Fprintf(h, "%d:", len(d.Text))
		h.Write(d.Text)
	}
	return algorithm + ":" + hex.EncodeToString(h.Sum(nil))
}

// fetchDefinitions downloads the definitions. The server's certificate is verified unless the settings say otherwise.
func fetchDefinitions(ctx context.Context, v *settings.Values) ([]byte, error) {
	config, err := ClientTLS(v, "definitions.tls")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, definitionTime)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, v.Text(definitionURL), nil)
	if err != nil {
		return nil, errors.New("is no URL")
	}
	transport := &http.Transport{TLSClientConfig: config}
	defer transport.CloseIdleConnections()
	answer, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		return nil, err // it shows the URL without its password
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server answers %s", answer.Status)
	}
	return io.ReadAll(http.MaxBytesReader(nil, answer.Body, definitionMax))
}
