package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestAScanReportsLostKeysAfterALostValue: otherwise a copy would lack them without anybody knowing.
func TestAScanReportsLostKeysAfterALostValue(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, Options{})
	must(t, err)
	must(t, s.DB.Flush())
	write := func(key string, size int, pattern string) (file string) {
		must(t, s.DB.Set([]byte(key), make([]byte, size), nil))
		must(t, s.DB.Flush())
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		must(t, err)
		return files[len(files)-1]
	}
	damaged := []string{write("x1", 2*separateFrom, "*.blob"), write("x2", 1, "*.sst")}
	write("x3", 1, "*.sst")
	must(t, s.Close())
	for _, file := range damaged {
		data, err := os.ReadFile(file)
		must(t, err)
		data[2] ^= 0xff
		must(t, os.WriteFile(file, data, 0o600))
	}
	s, err = Open(dir, Options{ReadOnly: true})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	scan := s.NewScan(s.DB, []byte("x"), []byte("y"))
	defer scan.Close()
	var found []string
	for key, _, err := scan.Next(); key != nil || err != nil; key, _, err = scan.Next() {
		found = append(found, fmt.Sprintf("%s:%t", key, errors.Is(err, ErrDamaged)))
	}
	if fmt.Sprint(found) != "[x1:true :true x3:false]" {
		t.Errorf("keys and their damage: %v", found)
	}
}
