// Package nodes owns finding a node by its name. It never sends requests to one.
//
//  1. A serving process registers in its user's list of the nodes on this machine (List.Enter).
//  2. Tools, and nodes that join, look a name up there (List.Find).
//  3. For a node that is not listed, the address is derived from the name (Address).
//  4. A listed node is reached by its control socket (Dial, Listen).
package nodes

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Node is a process on this machine. In the list it is a file of JSON, named after its socket.
type Node struct {
	Name    string `json:"name"`
	Socket  string `json:"socket"`
	Address string `json:"address,omitempty"` // where other nodes reach it; "": it is alone
}

// List is the directory of the nodes that one user runs on this machine; "" is none.
type List string

// OwnList returns this user's list, which needs a home directory.
func OwnList() List {
	state := os.Getenv("XDG_STATE_HOME")
	if home := os.Getenv("HOME"); state == "" && home != "" {
		state = filepath.Join(home, ".local", "state")
	}
	if state == "" {
		return ""
	}
	return List(filepath.Join(state, "warren", "nodes"))
}

// Enter registers a node, replacing any with the same socket, and drops those whose sockets are gone. leave removes it again.
func (l List) Enter(n Node) (leave func(), err error) {
	if l == "" {
		return nil, errors.New("there is no home directory")
	}
	if n.Socket, err = filepath.Abs(n.Socket); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(string(l), 0o700); err != nil {
		return nil, err
	}
	for _, old := range l.all() {
		if _, err := os.Stat(old.Socket); errors.Is(err, os.ErrNotExist) {
			l.drop(old)
		}
	}
	text, _ := json.Marshal(n) // it has only strings
	return func() { l.drop(n) }, os.WriteFile(l.file(n), text, 0o600)
}

// Find returns the running node that a name refers to; nil if there is none. If address is not "", the node must have that address.
func (l List) Find(wanted, address string) (found *Node, err error) {
	for _, n := range l.all() {
		if !Called(n.Name, wanted) || address != "" && n.Address != address || !listens(n.Socket) {
			continue
		}
		if found != nil {
			return nil, fmt.Errorf("several nodes on this machine have that name, with the sockets %s and %s", found.Socket, n.Socket)
		}
		found = &n
	}
	return found, nil
}

func (l List) file(n Node) string {
	sum := sha256.Sum256([]byte(n.Socket))
	return filepath.Join(string(l), fmt.Sprintf("%x.json", sum[:8]))
}

func (l List) drop(n Node) {
	_ = os.Remove(l.file(n)) // a leftover is ignored, since its socket does not answer
}

// all returns the readable entries: nodes come and go concurrently.
func (l List) all() (list []Node) {
	files, _ := os.ReadDir(string(l))
	for _, f := range files {
		var n Node
		text, err := os.ReadFile(filepath.Join(string(l), f.Name()))
		if err == nil && json.Unmarshal(text, &n) == nil && filepath.Base(l.file(n)) == f.Name() {
			list = append(list, n)
		}
	}
	return list
}

func listens(socket string) bool {
	conn, err := Dial(context.Background(), socket)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}
