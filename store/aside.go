package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
)

// ownName matches the broker's data files. An operator may keep other files in the same directory: settings, keys, the cookie, logs.
var ownName = regexp.MustCompile(`^(\d{6,}\.(sst|blob|log)|\d{6,}(-\d+)*\.values(\.tmp)?|(MANIFEST|OPTIONS)-\d+|marker\..+|.+\.dbtmp|sealed-anew\.json)$`)

// Used reports whether a broker has written data to a directory, intact or not.
func Used(dir string) (bool, error) {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	return slices.ContainsFunc(files, func(f os.DirEntry) bool { return ownName.MatchString(f.Name()) || f.Name() == keys.SyncedFile }), nil
}

// HasFile reports whether a data directory has a file, or fails if the disk does not tell. A directory that cannot be entered has none:
// Open reports that.
func HasFile(dir, name string) (bool, error) {
	_, err := os.Stat(filepath.Join(dir, name))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	return err == nil, err
}

// movingFile exists in a data directory while files are being set aside. It holds an asidePlan as JSON.
const movingFile = "setting-aside.json"

// asidePlan lists the files to set aside, in order, and their target directory. All names are relative to the data directory.
type asidePlan struct {
	To    string   `json:"to"`
	Names []string `json:"names"`
}

// SetAside moves a broker's data, and the files named in further, into a new subdirectory of the data directory, and returns its path. The
// subdirectory's name begins with why. Other files stay. If the move is interrupted, FinishAside completes it. The synced mark moves last:
// until then it shows that data is missing, so the remainder is not mistaken for a complete or an empty directory.
func SetAside(dir, why string, further ...string) (to string, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	m := asidePlan{To: asideName(why)}
	for _, f := range files {
		if ownName.MatchString(f.Name()) {
			m.Names = append(m.Names, f.Name())
		}
	}
	m.Names = slices.Concat(m.Names, further, []string{keys.SyncedFile})
	if err := m.persist(dir); err != nil {
		return "", errors.Join(err, os.RemoveAll(filepath.Join(dir, movingFile)))
	}
	return m.carryOut(dir)
}

// KeepCopy copies the data into a new subdirectory of the data directory, and returns its path. The subdirectory's name begins with why.
// The copy hard-links immutable files, so it takes space only as the store deletes them. It must not run concurrently with Checkpoint.
func (s *Store) KeepCopy(why string) (to string, err error) {
	s.disk.shares.Store(true)
	defer s.disk.shares.Store(false)
	to = filepath.Join(s.dir, asideName(why))
	return to, s.Checkpoint(to)
}

func asideName(why string) string {
	return why + "-" + time.Now().UTC().Format("20060102T150405.000000000")
}

// FinishAside completes an interrupted SetAside and returns where the data went; "" if there was none. The directory must not be open.
func FinishAside(dir string) (to string, err error) {
	file := filepath.Join(dir, movingFile)
	if moving, err := HasFile(dir, movingFile); !moving {
		return "", err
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
	var m asidePlan
	if json.Unmarshal(text, &m) != nil { // the plan was being written, so nothing has moved
		return "", os.Remove(file)
	}
	return m.carryOut(dir)
}

// persist writes the plan and returns when it is on the disk.
func (m *asidePlan) persist(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, movingFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(m), f.Sync(), f.Close(), SyncDir(dir))
}

// carryOut moves the files that have not moved yet, and removes the plan.
func (m *asidePlan) carryOut(dir string) (to string, err error) {
	to = filepath.Join(dir, m.To)
	if err := MakeDir(to, 0o700); err != nil {
		return "", err
	}
	for _, name := range m.Names {
		if err := move(filepath.Join(dir, name), filepath.Join(to, name)); err != nil {
			return to, fmt.Errorf("setting aside what is in %s: %w", dir, err)
		}
	}
	if err := errors.Join(SyncDir(to), SyncDir(dir)); err != nil {
		return to, err
	}
	return to, errors.Join(os.Remove(filepath.Join(dir, movingFile)), SyncDir(dir))
}

// move renames a file, if it exists. A directory that cannot be renamed, such as a mount point, stays, and only its contents move.
func move(from, to string) error {
	err := os.Rename(from, to)
	if err == nil || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if info, _ := os.Lstat(from); info == nil || !info.IsDir() {
		return err
	}
	return moveContents(from, to)
}

// moveContents empties a directory into one on another file system. Each file is removed only when its copy is on the disk.
func moveContents(from, to string) error {
	files, err := os.ReadDir(from)
	if err := errors.Join(err, MakeDir(to, 0o700)); err != nil {
		return err
	}
	for _, f := range files {
		source, target := filepath.Join(from, f.Name()), filepath.Join(to, f.Name())
		switch {
		case f.Name() == "lost+found": // the file system's own
			continue
		case f.IsDir():
			err = moveContents(source, target)
		default:
			err = errors.Join(vfs.Copy(vfs.Default, source, target), SyncDir(to))
			_ = os.Chmod(target, 0o600) // it may be a key; not every file system has modes
		}
		if err != nil {
			return err
		}
		if err := os.Remove(source); err != nil {
			return err
		}
	}
	return SyncDir(from)
}
