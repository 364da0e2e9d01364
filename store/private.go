package store

import (
	"fmt"
	"os"
)

// keepPrivate removes the permissions of "others" from a data directory. It holds messages and password hashes, in files that are readable
// by any user who can enter the directory.
func keepPrivate(dir string) error {
	const others = 0o007
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&others == 0 {
		return err
	}
	if info.Mode()&os.ModeSticky != 0 { // a shared directory, such as /tmp
		return fmt.Errorf("other users can read the data directory %s: use a directory of its own", dir)
	}
	if err := os.Chmod(dir, info.Mode()&^others); err != nil {
		return fmt.Errorf("other users who can reach the data directory can read it: have its owner run chmod o-rwx (%w)", err)
	}
	return nil
}
