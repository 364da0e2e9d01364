package authority

import (
	"crypto"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/warrenmq/warren/store"
)

// Dir is the directory in which a node keeps its cluster credentials:
//
//	authority.pem   certificate and key of the authority; only on nodes that can sign
//	ca.pem          certificate of the authority
//	node.pem        this node's certificate, the authority's, and this node's key
//	joined.json     Joined: what it was told when it joined
//	joining-CA.json the same, until joined.json is written; CA is from the authority's fingerprint
//	tokens/ID       tokens that were issued
//
// Only the broker's user may read any of it. Each file is written atomically.
type Dir string

// ErrNone is returned for a missing file.
var ErrNone = errors.New("there is none")

func (d Dir) authorityFile() string { return filepath.Join(string(d), "authority.pem") }

// CAFile is where the authority's certificate is.
func (d Dir) CAFile() string { return filepath.Join(string(d), "ca.pem") }

// NodeFile is where the node's certificate and its key are.
func (d Dir) NodeFile() string { return filepath.Join(string(d), "node.pem") }

func (d Dir) joinedFile() string { return filepath.Join(string(d), "joined.json") }
func (d Dir) tokens() string     { return filepath.Join(string(d), "tokens") }

func (d Dir) joiningFile(authority [sha256.Size]byte) string {
	return filepath.Join(string(d), fmt.Sprintf("joining-%x.json", authority[:8]))
}

// Joined is what a node learns when it joins.
type Joined struct {
	Prefix    string   `json:"prefix"`    // of the cluster's keys in etcd
	Endpoints []string `json:"endpoints"` // URLs of etcd
	Signers   []string `json:"signers"`   // addresses of nodes that can sign
}

// Joined reads what the node was told; ErrNone if it did not join. A node has joined once it has its certificate, even if it was killed
// before it wrote joined.json: otherwise it would found a second cluster with that certificate.
func (d Dir) Joined() (Joined, error) {
	j, err := readJoined(d.joinedFile())
	if !errors.Is(err, ErrNone) {
		return j, err
	}
	p, unread := readPair(d.NodeFile())
	if unreadable(unread) {
		return j, unread
	}
	if unread == nil && len(p.Certificate) == 2 {
		return readJoined(d.joiningFile(sha256.Sum256(p.Certificate[1])))
	}
	return j, err
}

func readJoined(file string) (j Joined, err error) {
	data, err := readFile(file)
	if err != nil {
		return j, err
	}
	if err := json.Unmarshal(data, &j); err != nil {
		return j, fmt.Errorf("%s: %w", file, err)
	}
	return j, nil
}

// Learn stores j for the next start.
func (d Dir) Learn(j Joined) error { return writeJoined(d.joinedFile(), j) }

func writeJoined(file string, j Joined) error {
	data, err := json.MarshalIndent(j, "", "  ")
	if err != nil {
		return err
	}
	return WriteFile(file, append(data, '\n'))
}

// Holds reports whether the node has a certificate from the authority, for these names, that is not yet due for renewal.
func (d Dir) Holds(authority [sha256.Size]byte, names Names, now time.Time) bool {
	p, err := readPair(d.NodeFile())
	if err != nil || len(p.Certificate) != 2 || sha256.Sum256(p.Certificate[1]) != authority {
		return false
	}
	_, err = readFile(d.CAFile())
	return err == nil && !Due(p.Leaf, now) && names.covered(p.Leaf)
}

// Foreign reports whether the node's certificate is from a different authority than the token.
func (d Dir) Foreign(t Token) (bool, error) {
	own, known, err := d.trusted()
	return known && own != t.fingerprint, err
}

// trusted returns the fingerprint of the authority that issued the node's certificate, from node.pem or else ca.pem. It fails if neither
// tells, and one of them is unreadable.
func (d Dir) trusted() (authority [sha256.Size]byte, known bool, err error) {
	p, err := readPair(d.NodeFile())
	if err == nil && len(p.Certificate) == 2 {
		return sha256.Sum256(p.Certificate[1]), true, nil
	}
	data, caErr := readFile(d.CAFile())
	if block, _ := pem.Decode(data); block != nil {
		return sha256.Sum256(block.Bytes), true, nil
	}
	for _, err := range []error{err, caErr} { // not joined: the other may be ErrNone
		if unreadable(err) {
			return authority, false, err
		}
	}
	return authority, false, nil
}

// keep writes the node's certificate and key, after the authority's certificate. The key of a different authority is renamed, or the node
// would sign with it.
func (d Dir) keep(key crypto.Signer, signed, authority []byte) error {
	both, err := encodePEM(key, signed, authority)
	if err != nil {
		return err
	}
	a, err := d.Authority()
	if unreadable(err) {
		return err
	}
	if err == nil && a.Fingerprint() != sha256.Sum256(authority) {
		if err := os.Rename(d.authorityFile(), fmt.Sprintf("%s.%d", d.authorityFile(), time.Now().Unix())); err != nil {
			return err
		}
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority})
	if err := WriteFile(d.CAFile(), ca); err != nil {
		return err
	}
	return WriteFile(d.NodeFile(), both)
}

// fileMax bounds a file that is read: all of them are small.
const fileMax = 1 << 20

func readFile(file string) ([]byte, error) {
	info, err := os.Stat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", file, ErrNone)
	}
	if err != nil {
		return nil, err
	}
	if info.Size() > fileMax {
		return nil, fmt.Errorf("%s is too long", file)
	}
	return os.ReadFile(file)
}

// unreadable reports whether readFile has failed on a file that may be present and intact.
func unreadable(err error) bool {
	_, is := errors.AsType[*fs.PathError](err)
	return is
}

// unfinished is the prefix of a file's name while it is being written.
const unfinished = ".new-"

// WriteFile writes a file atomically and durably. It creates the directory if necessary.
func WriteFile(file string, data []byte) error {
	dir := filepath.Dir(file)
	if err := store.MakeDir(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, unfinished+"*") // which only its user may read
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return store.SyncDir(dir)
}
