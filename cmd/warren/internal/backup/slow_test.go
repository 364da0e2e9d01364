package backup

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// expiring is a stand that gives up an idle backup, as its Source does.
type expiring struct {
	*stand
	source Source
}

func (e *expiring) Hold(time.Duration) error { return e.source.Hold(only, 0) }
func (e *expiring) LetGo() (bool, error)     { return e.source.LetGo(only) }
func (e *expiring) End()                     { e.source.End(only) }

func (e *expiring) Read(group uint64) (blocks []byte, err error) {
	err = e.source.use(only, func(*activeBackup) error {
		blocks, err = e.stand.Read(group)
		return err
	})
	return blocks, err
}

// TestNodesKeepABackupUntilItIsTheirTurn, unless it has stopped advancing.
func TestNodesKeepABackupUntilItIsTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for pause, want := range map[time.Duration]error{idleTime * 2 / 3: nil, 2 * idleTime: errOver} {
			nodes := three()
			for i, n := range nodes {
				nodes[i] = &expiring{stand: n.(*stand)}
			}
			if _, err := Gather(nodes, slowWriter(func() { time.Sleep(pause) }), nothing); !errors.Is(err, want) {
				t.Errorf("with %v for each write: %v, want %v", pause, err, want)
			}
		}
	})
}

type slowWriter func()

func (wait slowWriter) Write(data []byte) (int, error) {
	wait()
	return len(data), nil
}
