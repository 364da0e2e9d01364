package main

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store"
)

// TestAMarkerThatCannotBeReadIsNotAbsent: without it, the directory would pass for the complete one of a single broker.
func TestAMarkerThatCannotBeReadIsNotAbsent(t *testing.T) {
	for name, check := range map[string]func(string) error{
		"node-id":            clustered.CheckAlone,
		"etcd-revision":      clustered.CheckAlone,
		"restore-unfinished": backup.Check,
		"setting-aside.json": func(dir string) error { _, err := store.FinishAside(dir); return err },
	} {
		dir := t.TempDir()
		if err := os.Symlink(name, filepath.Join(dir, name)); err != nil { // a loop stands in for a failing disk
			t.Skip(err)
		}
		if err := check(dir); !errors.Is(err, syscall.ELOOP) || clustered.Known(dir) != (name == "node-id") {
			t.Errorf("%s: %v; known: %v", name, err, clustered.Known(dir))
		}
	}
}

// withUnreadable returns the settings of a node that shares its base directory, in which a file cannot be read.
func withUnreadable(t *testing.T, name string) settings.Sources {
	dir := t.TempDir()
	file := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.Symlink(file, file)); err != nil {
		t.Skip(err)
	}
	return settings.Sources{Environ: []string{"RABBITMQ_MNESIA_BASE=" + dir, "RABBITMQ_NODENAME=second@localhost", "RABBITMQ_NODE_PORT=5673"}}
}

func TestANodeDoesNotTakeADirectoryWhoseClaimCannotBeRead(t *testing.T) {
	if _, err := loadAndClaim(withUnreadable(t, "first-node")); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("it goes on with %v", err)
	}
}

func TestAnUnreadableMarkerFoundsNoSecondCluster(t *testing.T) {
	v, err := loadSettings(withUnreadable(t, "cluster/begun"))
	if err != nil {
		t.Fatal(err)
	}
	if checkBegun(v, &clustered.Options{Dir: v.Text("data_dir"), Embed: &etcdmeta.EmbedOptions{Dir: t.TempDir()}}) == nil {
		t.Error("the node may found a cluster")
	}
}

// TestAnUnreadableIdentityFoundsNoSecondCluster: the next look at it may succeed, and find it missing.
func TestAnUnreadableIdentityFoundsNoSecondCluster(t *testing.T) {
	v, err := loadSettings(withUnreadable(t, clustered.IdentityFile))
	must(t, err)
	must(t, authority.WriteFile(begunFile(v), nil))
	if err := checkBegun(v, &clustered.Options{Dir: v.Text("data_dir"), Embed: &etcdmeta.EmbedOptions{Dir: t.TempDir()}}); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("it goes on with %v", err)
	}
}

// TestAnUnreadableMarkOfJoiningIsNotAbsent: the node would take messages as a single broker, or listen for its peers on another interface.
func TestAnUnreadableMarkOfJoiningIsNotAbsent(t *testing.T) {
	from := withUnreadable(t, "cluster/by-cookie")
	v, err := settings.Load(from)
	must(t, err)
	must(t, clusterDir(v).Learn(authority.Joined{}))
	if _, err := loadSettings(from); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("it starts with %v", err)
	}
	if _, err := asMember(v); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("it chooses an interface with %v", err)
	}
	from.Partial = true
	if _, err := loadSettings(from); err != nil {
		t.Errorf("tools cannot reach the running node: %v", err)
	}
}

func TestAFirstNodeNotesItsClusterThoughItsCertificateCannotBeRead(t *testing.T) {
	v, err := loadSettings(withUnreadable(t, "cluster/node.pem"))
	must(t, err)
	must(t, (&server{values: v}).noteBegun(&clustered.Options{Embed: &etcdmeta.EmbedOptions{}}))
	if !fileExists(begunFile(v)) {
		t.Error("without its data it would found a second cluster")
	}
}

// TestAnUnreadableDirectoryIsNotNew: peer discovery would put a single broker, with its data, into a cluster.
func TestAnUnreadableDirectoryIsNotNew(t *testing.T) {
	v, err := loadSettings(withUnreadable(t, "LOCK"))
	must(t, err)
	if err := prepareDir(v.Text("data_dir")); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("it goes on with %v", err)
	}
	must(t, prepareDir(t.TempDir()))
	must(t, prepareDir(filepath.Join(t.TempDir(), "new")))
}
