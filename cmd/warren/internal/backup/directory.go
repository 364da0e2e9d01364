package backup

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/store"
)

// directory is the data directory of a stopped broker, as a Node.
type directory struct {
	Source
	name string
}

// OpenDirectory opens the data directory of a stopped single broker. Nothing in it is changed.
func OpenDirectory(dir, name string) (n Node, end func() error, err error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, nil, err
	}
	if err := Check(dir); err != nil {
		return nil, nil, err
	}
	if clustered.Known(dir) {
		return nil, nil, fmt.Errorf("%s is that of a node of a cluster, and may lack what other nodes have: start it, or take the backup on a node that runs", dir)
	}
	if err := clustered.CheckAlone(dir); err != nil {
		return nil, nil, err
	}
	s, err := store.Open(dir, store.Options{ReadOnly: true})
	if err != nil {
		return nil, nil, err
	}
	d := &directory{Node: 1, Store: s, name: name}
	return d, func() error { return errors.Join(d.Close(), s.Close()) }, nil
}

// only is the backup name for a directory, of which one backup is taken at a time.
const only = ""

// Name implements Node.
func (d *directory) Name() string { return d.name }

// Hold implements Node.
func (d *directory) Hold(most time.Duration) error { return d.Source.Hold(only, most) }

// Take implements Node.
func (d *directory) Take() (Shown, error) { return d.Source.Take(only) }

// LetGo implements Node.
func (d *directory) LetGo() (held bool, err error) { return d.Source.LetGo(only) }

// Read implements Node.
func (d *directory) Read(group uint64) (blocks []byte, err error) { return d.Source.Read(only, group) }

// End implements Node.
func (d *directory) End() { d.Source.End(only) }
