// Package pemfile owns how files of certificates and keys are read. The standard library skips a block that it cannot decode, so a file
// that is still being written would pass for a shorter one.
//
//  1. Read rejects a file with a truncated or damaged block. Authorities and Pair read through it.
//  2. Sum detects changed files, and Replaces decides whether a new certificate may replace an old one.
package pemfile

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"time"
)

const begin, byteOrderMark = "-----BEGIN", "\uFEFF"

// Read returns the text of a file, passed through Clean.
func Read(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return Clean(file, text)
}

// Clean checks the PEM blocks of a text, and removes the byte order marks that editors put before each of the files that it was joined
// from. Its error begins with from, the source of the text.
func Clean(from string, text []byte) ([]byte, error) {
	text = bytes.ReplaceAll(text, []byte(byteOrderMark+begin), []byte(begin))
	var block []byte // from one BEGIN line to the next
	first, number := 0, 0
	for line := range bytes.Lines(text) {
		if number++; bytes.HasPrefix(line, []byte(begin)) || bytes.HasPrefix([]byte(begin), line) {
			if !whole(block) {
				break
			}
			block, first = []byte{}, number
		}
		if block != nil {
			block = append(block, line...)
		}
	}
	if !whole(block) {
		return nil, fmt.Errorf("%s:%d: the block that begins here is cut short or damaged", from, first)
	}
	return text, nil
}

// Unmarked rejects a file with a byte order mark. It is for code that reads the file itself, and would skip the block after the mark.
func Unmarked(file string) error {
	text, err := os.ReadFile(file)
	if before, _, marked := bytes.Cut(text, []byte(byteOrderMark+begin)); marked {
		return fmt.Errorf("%s:%d: the line begins with a byte order mark: save the file without it", file, 1+bytes.Count(before, []byte("\n")))
	}
	return err
}

// whole reports whether a text that begins a block contains the complete block. It is true for nil.
func whole(text []byte) bool {
	block, _ := pem.Decode(text)
	return text == nil || block != nil
}

// Authorities reads a file of trusted CA certificates.
func Authorities(file string) (*x509.CertPool, error) {
	text, err := Read(file)
	if err != nil {
		return nil, err
	}
	return Pool(file, text)
}

// Pool is Authorities for a file that has been read.
func Pool(file string, text []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s holds no certificate that can be used%s", file, advice(text))
	}
	return pool, nil
}

// Skipped returns an error for each certificate of a file that Authorities leaves out because it cannot be parsed.
func Skipped(file string) (skipped []error) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	text, _ := Read(file) // Authorities reports the error
	number := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		number++
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			skipped = append(skipped, fmt.Errorf("%s: certificate %d cannot be read, and is not trusted: %w", file, number, err))
		}
	}
	return skipped
}

// Pair reads a certificate chain and its private key, which is in certFile too if keyFile is "". open decrypts the text of the key; nil: it
// is not encrypted.
func Pair(certFile, keyFile string, open func([]byte) ([]byte, error)) (tls.Certificate, error) {
	keyFile = cmp.Or(keyFile, certFile)
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	if open != nil {
		if key, err = open(key); err != nil {
			return tls.Certificate{}, fmt.Errorf("%s: %w", keyFile, err)
		}
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return pair, fmt.Errorf("%s and %s: %w%s", certFile, keyFile, err, advice(cert))
	}
	return pair, nil
}

// advice returns what to add to the error for a file of certificates, judging by its first one; "" if that is usable.
func advice(text []byte) string {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && c.PublicKey != nil {
			return ""
		}
		return "; a certificate has to be well-formed, with a key of RSA (not RSA-PSS), Ed25519, or the named curve P-256, P-384 or P-521"
	}
	return "; no line is -----BEGIN CERTIFICATE-----: convert other formats with openssl x509, pkcs7 or pkcs12"
}

// Sum returns a hash of the files' content. Size and time do not reveal every change, for example in an image or after cp -p.
func Sum(files ...string) (sum [sha256.Size]byte) {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
			continue
		}
		text, _ := os.ReadFile(file) // an unreadable file counts as empty; Read reports the error
		sum = sha256.Sum256(append(text, sum[:]...))
	}
	return sum
}

// Replaces rejects a new certificate that is not valid at present while the old one is: every peer would reject it.
func Replaces(fresh, old *x509.Certificate, now time.Time) error {
	valid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) }
	if valid(fresh) || !valid(old) {
		return nil
	}
	return fmt.Errorf("the certificate of %s is valid only from %s until %s", fresh.Subject, fresh.NotBefore.UTC().Format(time.RFC3339), fresh.NotAfter.UTC().Format(time.RFC3339))
}
