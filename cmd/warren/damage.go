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

// damage records reports of damage that cannot be removed from the disk.
type damage struct {
	mu       sync.Mutex
	met      error
	hopeless chan error // capacity 1: the node has given up its groups because of it
}

// note keeps the first error.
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

// forget is for data that have been set aside: what was wrong with them must not cost the node its new data.
func (d *damage) forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.met = nil
	select {
	case <-d.hopeless: //nolint:errcheck // it is about the old data
	default:
	}
}

func (d *damage) requestRestart(why error) {
	select {
	case d.hopeless <- why:
	default: // already requested
	}
}

// reexec closes everything and executes the program again in this process. The data directory, which is damaged or an old copy, is set
// aside, unless only etcd was set back, or a frontend was forgotten. A signal that has come meanwhile ends the program instead.
func (p *program) reexec(why error) error {
	dir := p.values.Text("data_dir")
	self, err := os.Executable()
	if err != nil {
		return errors.Join(why, err, p.close())
	}
	p.logger.Error().Err(why).Msg("stopping, to begin anew")
	if err := p.close(); err != nil {
		fmt.Fprintln(os.Stderr, "warren:", err) // what cannot be closed is not used again
	}
	if !errors.Is(why, etcdmeta.ErrSetBack) && !errors.Is(why, clustered.ErrRejoin) {
		if _, err := store.SetAside(dir, "damaged", clustered.OwnFiles()...); err != nil {
			return errors.Join(why, err)
		}
	}
	if p.heard() {
		return nil
	}
	return errors.Join(why, syscall.Exec(self, os.Args, os.Environ())) //nolint:gosec // itself
}

// setAsideDamaged sets aside the data that a node of a cluster cannot read: the other nodes have copies. A node that has lost what it
// acknowledged must not keep its identity, so that is set aside too.
func (s *server) setAsideDamaged(dir string, damage error) error {
	to, err := store.SetAside(dir, "damaged", clustered.OwnFiles()...)
	if err != nil {
		return errors.Join(damage, err)
	}
	s.logger.Error().Err(damage).Str("moved_to", to).Msg("the data directory is damaged: this node begins anew, and the others send it what it held")
	return nil
}
