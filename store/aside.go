package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/warrenmq/warren/store/keys"
)

// ownName matches the files that a broker writes its data to. An operator may keep others beside them: settings, keys, the cookie, logs.
var ownName = regexp.MustCompile(`^(\d{6,}\.(sst|blob|log)|(MANIFEST|OPTIONS)-\d+|marker\..+|.+\.dbtmp|sealed-anew\.json)$`)

// Used tells whether a broker has written data to a directory, whole or not.
func Used(dir string) bool {
	files, _ := os.ReadDir(dir) // Open says why it cannot be read
	return slices.ContainsFunc(files, func(f os.DirEntry) bool { return ownName.MatchString(f.Name()) || f.Name() == keys.SyncedFile })
}

// SetAside moves a broker's data, and what has one of the further names, into a new directory in the data directory, and gives its path. Its
// name begins with why. All else stays. The mark of how far all was synced goes last: should the moving end too soon, it says that
// something is missing, and nobody takes the rest for a whole or for nothing.
func SetAside(dir, why string, further ...string) (to string, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var names []string
	for _, f := range files {
		if ownName.MatchString(f.Name()) {
			names = append(names, f.Name())
		}
	}
	to = filepath.Join(dir, why+"-"+time.Now().UTC().Format("20060102T150405.000000000"))
	if err := os.Mkdir(to, 0o700); err != nil {
		return "", err
	}
	for _, name := range slices.Concat(names, further, []string{keys.SyncedFile}) {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(to, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return to, fmt.Errorf("setting aside what is in %s: %w", dir, err)
		}
	}
	return to, errors.Join(SyncDir(to), SyncDir(dir))
}

// SyncDir returns when the names in a directory are on the disk.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
