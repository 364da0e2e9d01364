package truststore

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Directory is a directory with a certificate in each file.
type Directory string

// String implements Source.
func (d Directory) String() string { return string(d) }

// List implements Source.
func (d Directory) List(_ context.Context, _ map[string]*x509.Certificate, failed func(error)) (map[string]*x509.Certificate, error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, os.ErrNotExist) { // removing the directory removes its certificates
		failed(err)
	} else if err != nil {
		return nil, err
	}
	list := map[string]*x509.Certificate{}
	for _, entry := range entries {
		path := filepath.Join(string(d), entry.Name())
		if info, err := os.Stat(path); err == nil && info.IsDir() { // such as those of a mounted Secret
			continue
		}
		text, err := os.ReadFile(path)
		if err == nil {
			list[entry.Name()], err = parse(text)
		}
		if err != nil {
			delete(list, entry.Name())
			failed(fmt.Errorf("%s: %w", entry.Name(), err))
		}
	}
	return list, nil
}
