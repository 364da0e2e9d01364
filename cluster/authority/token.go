package authority

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Token is what lets a node join. It holds a secret. As text it is "warren1_" and base64url of
//
//	number       8 bytes, for finding it
//	secret      16 bytes, of which the authority's node keeps the SHA-256 alone
//	fingerprint 32 bytes, the SHA-256 of the authority's certificate
type Token struct {
	number      [8]byte
	secret      [16]byte
	fingerprint [sha256.Size]byte
}

const (
	tokenPrefix = "warren1_"
	tokenLen    = 8 + 16 + sha256.Size
)

// TokenLife is the default validity of a token.
const TokenLife = time.Hour

// String returns the token as text, including its secret.
func (t Token) String() string {
	data := slices.Concat(t.number[:], t.secret[:], t.fingerprint[:])
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(data)
}

// ParseToken reads a token.
func ParseToken(text string) (t Token, err error) {
	rest, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	data, err := base64.RawURLEncoding.DecodeString(rest)
	if !ok || err != nil || len(data) != tokenLen {
		return t, errors.New("this is no token, or a part of one: warren cluster token gives one")
	}
	copy(t.number[:], data)
	copy(t.secret[:], data[8:])
	copy(t.fingerprint[:], data[24:])
	return t, nil
}

// stored is a token as the authority's node keeps it.
type stored struct {
	Hash string    `json:"sha256"` // of the secret
	Ends time.Time `json:"ends"`
	Made time.Time `json:"made"` // zero in a token of the first release
}

// valid reports whether the token admits nodes. One made by a clock that was far ahead does not: it would last that much longer.
func (s stored) valid(now time.Time) bool {
	return now.Before(s.Ends) && now.After(s.Made.Add(-clockSkew))
}

// ErrToken is returned for an invalid token. It does not reveal whether the token is unknown or its secret is wrong.
var ErrToken = errors.New("the token is not known here, or has ended: warren cluster token gives another")

// NewToken issues a token, and removes expired ones.
func (d Dir) NewToken(a *Authority, now time.Time, life time.Duration) (t Token, err error) {
	if err := d.removeExpired(now); err != nil {
		return t, err
	}
	t.fingerprint = a.Fingerprint()
	rand.Read(t.number[:])
	rand.Read(t.secret[:])
	hash := sha256.Sum256(t.secret[:])
	data, err := json.Marshal(stored{hex.EncodeToString(hash[:]), now.Add(life).UTC(), now.UTC()})
	if err != nil {
		return t, err
	}
	return t, WriteFile(filepath.Join(d.tokens(), hex.EncodeToString(t.number[:])), append(data, '\n'))
}

// removeExpired removes expired tokens, and the leftovers of a crash.
func (d Dir) removeExpired(now time.Time) error {
	list, err := os.ReadDir(d.tokens())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, entry := range list {
		if !d.isSpent(entry, now) {
			continue
		}
		if failed := os.Remove(filepath.Join(d.tokens(), entry.Name())); !errors.Is(failed, os.ErrNotExist) { // already removed by another caller
			err = errors.Join(err, failed)
		}
	}
	return err
}

// writeTime is more than it takes to write a token.
const writeTime = time.Minute

// isSpent reports whether a file may be removed. A recent temporary file is still being written, possibly by another process.
func (d Dir) isSpent(file os.DirEntry, now time.Time) bool {
	if strings.HasPrefix(file.Name(), unfinished) {
		info, err := file.Info()
		return err == nil && time.Since(info.ModTime()) > writeTime
	}
	s, err := d.stored(file.Name())
	if unreadable(err) { // it may be valid
		return now.Equal(endOfTime)
	}
	return err != nil || !s.valid(now)
}

// endOfTime is when every token has expired.
var endOfTime = time.Unix(1<<60, 0)

// Revoke revokes all issued tokens.
func (d Dir) Revoke() error { return d.removeExpired(endOfTime) }

func (d Dir) stored(number string) (s stored, err error) {
	data, err := readFile(filepath.Join(d.tokens(), number))
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(data, &s)
}

// checkToken returns ErrToken unless the token was issued here and has not expired.
func (d Dir) checkToken(number [8]byte, secret []byte, now time.Time) error {
	s, err := d.stored(hex.EncodeToString(number[:]))
	if err != nil && !errors.Is(err, ErrNone) {
		return fmt.Errorf("reading a token: %w", err)
	}
	want, bad := hex.DecodeString(s.Hash)
	hash := sha256.Sum256(secret)
	same := subtle.ConstantTimeCompare(hash[:], want) == 1
	if err != nil || bad != nil || !same || !s.valid(now) {
		return ErrToken
	}
	return nil
}
