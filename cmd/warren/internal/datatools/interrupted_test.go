package datatools

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/cmd/warren/internal/backup"
)

// interrupter is a node while whose messages are read the command is interrupted.
type interrupter struct {
	interrupt func()
	ended     bool
}

func (*interrupter) Name() string                  { return "n" }
func (*interrupter) Hold(time.Duration) error      { return nil }
func (*interrupter) Take() (backup.Shown, error)   { return backup.Shown{}, nil }
func (*interrupter) LetGo() (held bool, err error) { return true, nil }
func (i *interrupter) End()                        { i.ended = true }
func (i *interrupter) Read(uint64) ([]byte, error) {
	i.interrupt()
	return nil, nil
}

// TestAnInterruptedBackupLeavesNothing: no file, and nodes need not wait for it.
func TestAnInterruptedBackupLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(context.Background())
	node := &interrupter{interrupt: cancel}
	if err := writeBackup(ctx, []backup.Node{node}, filepath.Join(dir, "backup"), 0); !errors.Is(err, context.Canceled) || !node.ended {
		t.Errorf("%v, ended %v", err, node.ended)
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("%v %v", left, err)
	}
}

// TestABackupOverwritesNothing that has come since it began, such as another backup.
func TestABackupOverwritesNothing(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	node := &interrupter{interrupt: func() {
		if err := os.WriteFile(file, []byte("another"), 0o600); err != nil {
			t.Error(err)
		}
	}}
	if err := writeBackup(t.Context(), []backup.Node{node}, file, 0); err == nil || !strings.Contains(err.Error(), "is there already") {
		t.Errorf("it ends with %v", err)
	}
	text, err := os.ReadFile(file)
	if left, _ := os.ReadDir(dir); string(text) != "another" || len(left) != 1 {
		t.Errorf("%.20q %v, and there are %v", text, err, left)
	}
}
