package store

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// lockShared locks a file on a read-only mount against a broker that has the directory through another mount. It fails only if one does.
func lockShared(name string) (io.Closer, error) {
	f, err := os.Open(name)
	if err != nil {
		return io.NopCloser(nil), nil //nolint:nilerr // the data may still be readable
	}
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}); errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
