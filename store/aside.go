package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
)

// ownName matches the files that a broker writes its data to. An operator may keep others beside them: settings, keys, the cookie, logs.
var ownName = regexp.MustCompile(`^(\d{6,}\.(sst|blob|log)|(MANIFEST|OPTIONS)-\d+|marker\..+|.+\.dbtmp|sealed-anew\.json)$`)

// Used reports whether a broker has written data to a directory, whole or not.
func Used(dir string) bool {
	files, _ := os.ReadDir(dir) // Open says why it cannot be read
	return slices.ContainsFunc(files, func(f os.DirEntry) bool { return ownName.MatchString(f.Name()) || f.Name() == keys.SyncedFile })
}

// movingFile is in a data directory while files are set aside. It holds a moving, as JSON.
const movingFile = "setting-aside.json"

// moving is what is set aside, in order, and the directory that it goes to: names in the data directory.
type moving struct {
	To    string   `json:"to"`
	Names []string `json:"names"`
}

// SetAside moves a broker's data, and what has one of the further names, into a new directory in the data directory, and gives its path. Its
// name begins with why. All else stays. Should the moving end too soon, FinishAside does the rest. The mark of how far all was synced goes
// last: until then it says that something is missing, and nobody takes the rest for a whole or for nothing.
func SetAside(dir, why string, further ...string) (to string, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	m := moving{To: asideName(why)}
	for _, f := range files {
		if ownName.MatchString(f.Name()) {
			m.Names = append(m.Names, f.Name())
		}
	}
	m.Names = slices.Concat(m.Names, further, []string{keys.SyncedFile})
	if err := m.note(dir); err != nil {
		return "", errors.Join(err, os.RemoveAll(filepath.Join(dir, movingFile)))
	}
	return m.carryOut(dir)
}

// KeepCopy makes a copy of the data in a new directory in the data directory, and gives its path. Its name begins with why. The copy shares
// the files that never change, so it takes room only as the store lets go of them. No Checkpoint may be made meanwhile.
func (s *Store) KeepCopy(why string) (to string, err error) {
	s.disk.shares.Store(true)
	defer s.disk.shares.Store(false)
	to = filepath.Join(s.dir, asideName(why))
	return to, s.Checkpoint(to)
}

func asideName(why string) string {
	return why + "-" + time.Now().UTC().Format("20060102T150405.000000000")
}

// FinishAside ends a SetAside that was cut short, and gives where the data are; "" if there was none. Nobody may have the directory open.
func FinishAside(dir string) (to string, err error) {
	file := filepath.Join(dir, movingFile)
	if _, err := os.Stat(file); err != nil {
		return "", nil //nolint:nilerr // Open says why the directory cannot be read
	}
	lock, err := lockDir(dir, vfs.Default)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	var m moving
	if json.Unmarshal(text, &m) != nil { // it was being written, and nothing has moved
		return "", os.Remove(file)
	}
	return m.carryOut(dir)
}

// note returns when what is to be done is on the disk.
func (m *moving) note(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, movingFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(m), f.Sync(), f.Close(), SyncDir(dir))
}

// carryOut moves what has not moved yet, and removes the note.
func (m *moving) carryOut(dir string) (to string, err error) {
	to = filepath.Join(dir, m.To)
	if err := os.MkdirAll(to, 0o700); err != nil {
		return "", err
	}
	for _, name := range m.Names {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(to, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return to, fmt.Errorf("setting aside what is in %s: %w", dir, err)
		}
	}
	if err := errors.Join(SyncDir(to), SyncDir(dir)); err != nil {
		return to, err
	}
	return to, errors.Join(os.Remove(filepath.Join(dir, movingFile)), SyncDir(dir))
}
