package nodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
)

// socketPathMax is the longest path by which every system opens a socket.
const socketPathMax = 100

// ErrLongPath is returned for a socket whose path is too long, if no shorter one can be made.
var ErrLongPath = errors.New("its path is too long")

// Dial connects to a control socket, however deep its directory is, or to the one that ListenElsewhere has made for this path.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	short, done, err := shorten(follow(path))
	if err != nil {
		return nil, err
	}
	defer done()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", short)
	return conn, naming(path, err)
}

// Listen makes a control socket, however deep its directory is. Closing the listener removes it.
func Listen(path string) (net.Listener, error) {
	short, done, err := shorten(path)
	if err != nil {
		return nil, err
	}
	defer done()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: short})
	if err != nil {
		return nil, naming(path, err)
	}
	if short == path {
		return l, nil
	}
	l.SetUnlinkOnClose(false)
	return tidyListener{l, []string{path}}, nil
}

// tidyListener removes files when it is closed.
type tidyListener struct {
	net.Listener
	paths []string
}

// Close implements net.Listener.
func (l tidyListener) Close() error {
	if err := l.Listener.Close(); err != nil { // the second time, the paths may be another process's
		return err
	}
	for _, path := range l.paths {
		_ = os.Remove(path) // a leftover is replaced at the next start
	}
	return nil
}

// shorten returns a path by which a socket can be opened until done is called. For a long one, that leads through a link to its directory.
func shorten(path string) (short string, done func(), err error) {
	if len(path) <= socketPathMax {
		return path, func() {}, nil
	}
	target, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	for _, temp := range []string{os.TempDir(), "/tmp"} {
		private, err := os.MkdirTemp(temp, "warren")
		if err != nil {
			continue
		}
		link := filepath.Join(private, "d")
		short, done = filepath.Join(link, filepath.Base(path)), func() { _, _ = os.Remove(link), os.Remove(private) } // leftovers do no harm
		if len(short) <= socketPathMax && os.Symlink(target, link) == nil {
			return short, done, nil
		}
		done()
	}
	return "", nil, fmt.Errorf("%s: %w", path, ErrLongPath)
}

// naming makes an error name the socket by its own path.
func naming(path string, err error) error {
	if op, is := errors.AsType[*net.OpError](err); is {
		op.Addr = &net.UnixAddr{Net: "unix", Name: path}
	}
	return err
}
