package auth

import (
	"cmp"
	"crypto/md5" //nolint:gosec // RabbitMQ's oldest hashes must verify
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"hash"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
)

// Names of password hashing algorithms, as definitions carry them.
const (
	SHA256  = "rabbit_password_hashing_sha256"
	SHA512  = "rabbit_password_hashing_sha512"
	MD5     = "rabbit_password_hashing_md5"
	PBKDF2  = "rabbit_password_hashing_pbkdf2_sha256" // from RabbitMQ 4.4 on
	Argon2  = "warren_password_hashing_argon2id"
	Default = Argon2
)

// salted are RabbitMQ's fast algorithms: the salt, followed by the hash of salt and password.
var salted = map[string]func() hash.Hash{SHA256: sha256.New, SHA512: sha512.New, MD5: md5.New}

const saltSize = 4

// slowHash is an algorithm that is slow on purpose. Its cost is not stored with a hash, so it can never change.
type slowHash struct {
	derive func(password string, salt []byte) ([]byte, error)
	took   atomic.Int64 // duration of the last hash, in nanoseconds; 0: none yet
}

// A process that is frozen during a hash must not make every wrong password take as long. So the duration that is recorded is at most
// tookFirstMost at first, and then tookGrowth times the one before.
const (
	tookFirstMost = 5 * time.Second
	tookGrowth    = 4
)

// Bytes of a slowHash's salt and key.
const slowSalt, slowKey = 16, 32

// argon2Bytes is the memory of one hash with argon2id.
const argon2Bytes = 19 << 20

var slow = map[string]*slowHash{
	Argon2: {derive: func(password string, salt []byte) ([]byte, error) {
		const passes, threads = 2, 1
		return argon2.IDKey([]byte(password), salt, passes, argon2Bytes>>10, threads, slowKey), nil
	}},
	PBKDF2: {derive: func(password string, salt []byte) ([]byte, error) {
		const iterations = 600_000
		return pbkdf2.Key(sha256.New, password, salt, iterations, slowKey)
	}},
}

// hashing is the memory of the slow hashes in progress in this process. A flood of logins queues for it, instead of taking all cores or all memory.
var hashing limits.Budget

func init() { LimitHashes(0) }

// LimitHashes sets how many slow hashes the process computes at a time: as many as half of its cores, and as fit into the share that
// hashes have of this much memory; 0: memory sets no limit. One is always allowed.
func LimitHashes(memory uint64) {
	bytes := uint64(runtime.GOMAXPROCS(0)/2) * argon2Bytes
	if memory > 0 {
		bytes = min(bytes, memory/limits.HashesPart)
	}
	hashing.Resize(int64(max(bytes, argon2Bytes)))
}

func (s *slowHash) sum(password string, salt []byte) ([]byte, error) {
	hashing.Wait(argon2Bytes, nil)
	defer hashing.Return(argon2Bytes)
	began := time.Now()
	key, err := s.derive(password, salt)
	s.took.Store(min(int64(time.Since(began)), cmp.Or(tookGrowth*s.took.Load(), int64(tookFirstMost))))
	return key, err
}

// Known reports whether passwords can be hashed with that algorithm.
func Known(algorithm string) bool { return slow[algorithm] != nil || salted[algorithm] != nil }

// AlgorithmOf infers from a hash's length which of RabbitMQ's algorithms made it; SHA256 if none fits.
func AlgorithmOf(hash string) string {
	stored, _ := base64.StdEncoding.DecodeString(hash) // invalid base64 fits none
	if len(stored) == slowSalt+slowKey {
		return PBKDF2
	}
	for name, fresh := range salted {
		if len(stored) == saltSize+fresh().Size() {
			return name
		}
	}
	return SHA256
}

// Hash returns the stored form of a password: base64 of the salt followed by the hash.
func Hash(algorithm, password string) (string, error) {
	salt := make([]byte, saltBytes(algorithm))
	rand.Read(salt)
	sum, err := digest(algorithm, salt, password)
	if err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(append(salt, sum...)), nil
}

func saltBytes(algorithm string) int {
	if slow[algorithm] != nil {
		return slowSalt
	}
	return saltSize
}

func digest(algorithm string, salt []byte, password string) ([]byte, error) {
	if s := slow[algorithm]; s != nil {
		return s.sum(password, salt)
	}
	fresh := salted[algorithm]
	if fresh == nil {
		return nil, fmt.Errorf("password hashing algorithm %q is not known", algorithm)
	}
	h := fresh()
	h.Write(salt)
	h.Write([]byte(password))
	return h.Sum(nil), nil
}

// verify reports whether the password matches the record. The comparison takes constant time.
func verify(u *topology.UserRecord, password string) bool {
	stored, err := base64.StdEncoding.DecodeString(u.PasswordHash)
	size := saltBytes(u.Algorithm)
	if err != nil || len(stored) <= size || password == "" {
		return false
	}
	sum, err := digest(u.Algorithm, stored[:size], password)
	return err == nil && subtle.ConstantTimeCompare(sum, stored[size:]) == 1
}

// fakeVerify takes as long as verify for a password known to be wrong, so that timing does not reveal which users exist. For a slow hash it
// waits in the same queue, but sleeps instead of using a processor.
func fakeVerify(algorithm, password string) {
	s := slow[algorithm]
	if s == nil || s.took.Load() == 0 {
		verify(&topology.UserRecord{Algorithm: algorithm, PasswordHash: "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}, password)
		return
	}
	hashing.Wait(argon2Bytes, nil)
	defer hashing.Return(argon2Bytes)
	<-time.After(time.Duration(s.took.Load()))
}
