package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store"
)

// damage is what was heard of damage that cannot be removed from the disk.
type damage struct {
	mu       sync.Mutex
	met      error
	hopeless chan error // one place: the node has given up its groups because of it
}

// note keeps the first.
func (d *damage) note(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.met = cmp.Or(d.met, err)
}

func (d *damage) stuck() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.met
}

func (d *damage) anew(why error) {
	select {
	case d.hopeless <- why:
	default: // it is about to happen
	}
}

// again ends everything and starts the program again in this process. The directory, which is damaged or an old copy, is set aside, unless
// only etcd was set back.
func (p *program) again(why error) error {
	dir := p.values.Text("data_dir")
	self, err := os.Executable()
	if err != nil {
		return errors.Join(why, err, p.close())
	}
	p.logger.Error().Err(why).Msg("stopping, to begin anew")
	if err := p.close(); err != nil {
		fmt.Fprintln(os.Stderr, "warren:", err) // what cannot be closed is not used again
	}
	if !errors.Is(why, etcdmeta.ErrSetBack) {
		if _, err := store.SetAside(dir, "damaged", clustered.OwnFiles()...); err != nil {
			return errors.Join(why, err)
		}
	}
	return errors.Join(why, syscall.Exec(self, os.Args, os.Environ())) //nolint:gosec // itself
}

// beginAnew sets aside what a node of a cluster can no longer read: the others have it. A node that has lost what it promised
// must not be the one that it was, so its identity goes too.
func (s *server) beginAnew(dir string, damage error) error {
	to, err := store.SetAside(dir, "damaged", clustered.OwnFiles()...)
	if err != nil {
		return errors.Join(damage, err)
	}
	s.logger.Error().Err(damage).Str("moved_to", to).Msg("the data directory is damaged: this node begins anew, and the others send it what it held")
	return nil
}
