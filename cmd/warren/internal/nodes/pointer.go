package nodes

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"

	"github.com/warrenmq/warren/cmd/warren/internal/owner"
)

// pointer is the content of a file that stands in for a control socket, on a file system that has no sockets.
type pointer struct {
	From string `json:"from"` // the file itself: a copy of a data directory must not lead to the original's broker
	To   string `json:"to"`   // the socket
	User int    `json:"user"` // who made the socket's directory; once that is gone, anybody can make one of its name
}

// pointerMax bounds the size of a file that is read as a pointer.
const pointerMax = 16 << 10

// ListenElsewhere makes a control socket in a temporary directory, and a file at path that leads Dial to it. Closing the listener removes both.
func ListenElsewhere(path string) (net.Listener, error) {
	from, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	private, err := os.MkdirTemp("", "warren")
	if err != nil {
		return nil, err
	}
	p := pointer{From: from, User: os.Geteuid()}
	var l net.Listener
	if p.To, err = filepath.Abs(filepath.Join(private, filepath.Base(path))); err == nil {
		l, err = Listen(p.To)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(private))
	}
	l = tidyListener{l, []string{from, private}}
	text, _ := json.Marshal(p) // it has only strings and a number
	if err := os.WriteFile(from, text, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// follow returns the socket that a valid pointer at path leads to, or else path.
func follow(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > pointerMax {
		return path
	}
	var p pointer
	if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, &p) != nil {
		return path
	}
	if from, _ := os.Stat(p.From); !os.SameFile(from, info) || !owner.Is(filepath.Dir(p.To), p.User) {
		return path
	}
	return p.To
}
