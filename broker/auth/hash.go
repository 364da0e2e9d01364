package auth

import (
	"crypto/md5" //nolint:gosec // RabbitMQ's oldest hashes must verify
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

	"github.com/warrenmq/warren/broker/topology"
)

// Names of password hashing algorithms, as definitions carry them.
const (
	SHA256  = "rabbit_password_hashing_sha256"
	SHA512  = "rabbit_password_hashing_sha512"
	MD5     = "rabbit_password_hashing_md5"
	Argon2  = "warren_password_hashing_argon2id"
	Default = Argon2
)

// salted are RabbitMQ's algorithms: the salt, followed by the hash of salt and password.
var salted = map[string]func() hash.Hash{SHA256: sha256.New, SHA512: sha512.New, MD5: md5.New}

const saltSize = 4

// Argon2id's cost: 19 MiB, two passes, one thread.
const (
	argonMemoryKiB = 19 << 10
	argonPasses    = 2
	argonThreads   = 1
	argonSalt      = 16
	argonKey       = 32
)

// argonPlaces limits concurrent argon2id hashes: a flood of logins queues instead of taking 19 MiB each and all processors.
var argonPlaces = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// argonTime is the duration of the last argon2id hash, in nanoseconds; 0: none yet.
var argonTime atomic.Int64

// Known reports whether passwords can be hashed with that algorithm.
func Known(algorithm string) bool { return algorithm == Argon2 || salted[algorithm] != nil }

// AlgorithmOf infers from a hash's length which of RabbitMQ's algorithms made it; SHA256 if none fits.
func AlgorithmOf(hash string) string {
	stored, _ := base64.StdEncoding.DecodeString(hash) // invalid base64 fits none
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
	if algorithm == Argon2 {
		return argonSalt
	}
	return saltSize
}

func digest(algorithm string, salt []byte, password string) ([]byte, error) {
	if algorithm == Argon2 {
		argonPlaces <- struct{}{}
		defer func() { <-argonPlaces }()
		began := time.Now()
		key := argon2.IDKey([]byte(password), salt, argonPasses, argonMemoryKiB, argonThreads, argonKey)
		argonTime.Store(int64(time.Since(began)))
		return key, nil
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

// fakeVerify takes as long as verify for a password known to be wrong, so that timing does not reveal which users exist. For argon2id it
// waits in the same queue, but sleeps instead of using a processor.
func fakeVerify(algorithm, password string) {
	took := time.Duration(argonTime.Load())
	if algorithm != Argon2 || took == 0 {
		verify(&topology.UserRecord{Algorithm: algorithm, PasswordHash: "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}, password)
		return
	}
	argonPlaces <- struct{}{}
	<-time.After(took)
	<-argonPlaces
}
