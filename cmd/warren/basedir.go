package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/store"
)

// RabbitMQ's nodes on one machine differ in name and port, and share a base directory. Here the first node uses that directory itself, and
// claims it in a file. A node that differs from it in both name and port gets a subdirectory. One that differs in only one of them is the
// same node, renamed or moved.

// claimOf returns the claim file, and its contents if this node is the first; "" if the node does not share its directory.
func claimOf(v *settings.Values) (file, claim string) {
	if v.DirBeside() == "" || v.Boolean("ephemeral") {
		return "", ""
	}
	return filepath.Join(v.Text("data_dir"), "first-node"), filepath.Base(v.DirBeside()) + " " + cmp.Or(v.Text("node_port"), "5672") + "\n"
}

// loadAndClaim reads the settings of a node that is about to start, and creates a directory of its own for it if it needs one.
func loadAndClaim(from settings.Sources) (*settings.Values, error) {
	v, err := loadSettings(from)
	if err != nil {
		return nil, err
	}
	file, claim := claimOf(v)
	if file == "" {
		return v, nil
	}
	if files, _ := os.ReadDir(filepath.Dir(file)); len(files) == 0 { // of nodes that start together, one wins; the store reports errors
		_ = store.MakeDir(filepath.Dir(file), 0o700)
		if f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
			_, _ = f.WriteString(claim)
			_, _ = f.Sync(), f.Close() // keepClaim will find it written
		}
	}
	text, err := os.ReadFile(file) // without it, the data are this node's
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, os.ErrPermission) && mayExist(file) {
		return nil, fmt.Errorf("the data directory may be another node's: %w. If it is this node's, remove that file", err)
	}
	first, own := strings.Fields(string(text)), strings.Fields(claim)
	if len(first) != 2 || first[0] == own[0] || first[1] == own[1] {
		return v, nil
	}
	if err := store.MakeDir(v.DirBeside(), 0o700); err != nil {
		return nil, err
	}
	return loadSettings(from)
}

// mayExist reports whether a file exists, or the disk does not tell.
func mayExist(path string) bool {
	has, err := store.HasFile(filepath.Split(path))
	return has || err != nil
}

// keepClaim records that the data directory, which the node has locked, is its own.
func keepClaim(v *settings.Values) error {
	file, claim := claimOf(v)
	if text, _ := os.ReadFile(file); string(text) == claim {
		return nil
	}
	return authority.WriteFile(file, []byte(claim))
}
