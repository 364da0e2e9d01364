package store

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/warrenmq/warren/store/values"
)

const testPatience = 30 * time.Second

// outage fails one kind of operation on the files with an ending, for a time.
type outage struct {
	ending string
	kind   errorfs.OpKind
	errno  syscall.Errno
	until  atomic.Int64 // in nanoseconds
}

func (o *outage) lasts(d time.Duration) { o.until.Store(time.Now().Add(d).UnixNano()) }

func (o *outage) fail(op errorfs.Op) error {
	if op.Kind == o.kind && strings.HasSuffix(op.Path, o.ending) && time.Now().UnixNano() < o.until.Load() {
		return &os.PathError{Op: "read", Path: op.Path, Err: o.errno}
	}
	return nil
}

var longValue = strings.Repeat("value", 500)

// stored gives a disk whose key x lies in a table, and its value in a blob, and which has the outage.
func (o *outage) stored(t *testing.T) vfs.FS {
	t.Helper()
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	s.set(t, "x", longValue)
	must(t, s.DB.Flush())
	must(t, s.Close())
	return errorfs.Wrap(fs, errorfs.InjectorFunc(o.fail))
}

// TestAReadErrorThatPassesCostsNothing, whichever file, call and error it is.
func TestAReadErrorThatPassesCostsNothing(t *testing.T) {
	lengths := map[syscall.Errno]time.Duration{
		syscall.EIO: testPatience - 2*time.Second, syscall.EMFILE: time.Hour, syscall.ENFILE: time.Hour, syscall.ENOMEM: time.Hour, syscall.ETIMEDOUT: time.Hour,
	}
	for _, ending := range []string{".sst", blobEnding} {
		for name, kind := range map[string]errorfs.OpKind{"open": errorfs.OpOpen, "read": errorfs.OpFileReadAt, "stat": errorfs.OpFileStat} {
			for errno, length := range lengths {
				t.Run(fmt.Sprint(name, ending, " ", errno), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { outlasts(t, &outage{ending: ending, kind: kind, errno: errno}, length) })
				})
			}
		}
	}
}

func outlasts(t *testing.T, o *outage, length time.Duration) {
	fs := o.stored(t)
	var said atomic.Bool
	o.lasts(length)
	s, err := Open("data", Options{
		FS: fs, Patience: testPatience, ReadOnly: true,
		Stuck: func(err error) { t.Errorf("it is taken for damage: %v", err) },
		Log: func(format string, args ...any) {
			said.Store(strings.Contains(fmt.Sprintf(format, args...), o.errno.Error()))
		},
	})
	must(t, err)
	if got, _, err := s.Get([]byte("x")); err != nil || string(got) != longValue || !said.Load() {
		t.Errorf("%d bytes, %v; the log names the error: %v", len(got), err, said.Load())
	}
	must(t, s.Close())
}

// TestTheValueLogIsWaitedForToo. Without patience the read fails, but only an input/output error is damage.
func TestTheValueLogIsWaitedForToo(t *testing.T) {
	fs := vfs.NewMem()
	s := openSmall(t, fs)
	s.appendEntries(1, 0, 1)
	must(t, s.Close())
	for _, kind := range []errorfs.OpKind{errorfs.OpOpen, errorfs.OpFileReadAt} {
		for _, patience := range []time.Duration{0, testPatience} {
			synctest.Test(t, func(t *testing.T) {
				o := &outage{ending: values.Ending, kind: kind, errno: syscall.ENOMEM}
				s, err := Open("data", Options{
					FS: errorfs.Wrap(fs, errorfs.InjectorFunc(o.fail)), Patience: patience, ReadOnly: true,
					Stuck: func(err error) { t.Errorf("it is taken for damage: %v", err) },
				})
				must(t, err)
				o.lasts(time.Minute)
				if _, ok, err := s.Get(entryKey(1, 0)); ok != (patience > 0) || !ok && !Inaccessible(err) {
					t.Errorf("operation %v, patience %v: %v, %v", kind, patience, ok, err)
				}
				must(t, s.Close())
			})
		}
	}
}

// TestASectorThatStaysBadIsWaitedForOnce: then it is damage, so that the messages behind it get their turn.
func TestASectorThatStaysBadIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &outage{ending: blobEnding, kind: errorfs.OpFileReadAt, errno: syscall.EIO}
		s, err := Open("data", Options{FS: o.stored(t), Patience: testPatience, ReadOnly: true})
		must(t, err)
		o.lasts(time.Hour)
		for _, want := range []time.Duration{testPatience, 0} {
			began := time.Now()
			if _, _, err := s.Get([]byte("x")); !errors.Is(err, ErrDamaged) || time.Since(began).Truncate(time.Second) != want {
				t.Errorf("after %v, not %v: %v", time.Since(began), want, err)
			}
		}
		must(t, s.Close())
	})
}

// TestAStopDoesNotWaitForAFile: the process ends before the reader hears of the error.
func TestAStopDoesNotWaitForAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &outage{ending: blobEnding, kind: errorfs.OpOpen, errno: syscall.EMFILE}
		stop := make(chan struct{})
		var fatal error
		s, err := Open("data", Options{FS: o.stored(t), Patience: testPatience, ReadOnly: true, Stop: stop, Fatal: func(err error) { fatal = err }})
		must(t, err)
		o.lasts(time.Hour)
		time.AfterFunc(time.Minute, func() { close(stop) })
		if _, _, err := s.Get([]byte("x")); err == nil || !errors.Is(fatal, syscall.EMFILE) {
			t.Errorf("the read gives %v, and the process ends with %v", err, fatal)
		}
		must(t, s.Close())
	})
}

// TestFilesOfAnotherUserAreRefusedAtTheStart, and not taken for damage, which a node would set aside.
func TestFilesOfAnotherUserAreRefusedAtTheStart(t *testing.T) {
	for _, ending := range []string{".sst", blobEnding} {
		o := &outage{ending: ending, kind: errorfs.OpOpen, errno: syscall.EACCES}
		fs := o.stored(t)
		o.lasts(time.Hour)
		if _, err := Open("data", Options{FS: fs}); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), ending+": permission denied; give") {
			t.Errorf("%s: %v", ending, err)
		}
	}
}

// unmeasured is a disk that does not say how full it is.
type unmeasured struct {
	vfs.FS
	errno syscall.Errno
}

func (u unmeasured) GetDiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, u.errno }

// TestADiskThatCannotBeMeasuredServes: that is neither damage nor a reason to end.
func TestADiskThatCannotBeMeasuredServes(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSYS} {
		fail := func(err error) { t.Errorf("%v: %v", errno, err) }
		s, err := Open("data", Options{FS: unmeasured{vfs.NewMem(), errno}, Stuck: fail, Fatal: fail})
		must(t, err)
		must(t, s.DB.Set([]byte("x"), []byte(longValue), nil))
		must(t, s.DB.Flush())
		must(t, s.Close())
	}
}

// failEachRead calls use once for each read that it makes, with a copy of a disk on which only that read fails.
func failEachRead(t *testing.T, whole *vfs.MemFS, errno syscall.Errno, use func(vfs.FS)) {
	t.Helper()
	var reads atomic.Int64
	for failing := int64(1); ; failing++ {
		reads.Store(0)
		use(errorfs.Wrap(copyOf(whole), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsRead && reads.Add(1) == failing {
				return &os.PathError{Op: "read", Path: op.Path, Err: errno}
			}
			return nil
		})))
		if reads.Load() < failing {
			return
		}
	}
}

// flushedAndLogged gives a disk with the key x in a table and a blob, and y in the log.
func flushedAndLogged(t *testing.T) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	s.set(t, "x", longValue)
	must(t, s.DB.Flush())
	s.set(t, "y", longValue)
	must(t, s.Close())
	return fs
}

// TestOneFailedReadAtTheStartIsNoDamage, for which a node would set all its data aside.
func TestOneFailedReadAtTheStartIsNoDamage(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENFILE} {
		failEachRead(t, flushedAndLogged(t), errno, func(fs vfs.FS) {
			s, err := Open("data", Options{FS: fs, Patience: testPatience, ReadOnly: true, Fatal: func(error) {}})
			if err == nil {
				s.want(t, "x", longValue, "y", longValue)
				must(t, s.Close())
			} else if errors.Is(err, ErrDamaged) || !errors.Is(err, errno) {
				t.Error(err)
			}
		})
	}
}

// TestAFailedReadIsNoDamageWithoutRetries either. The backup of a stopped broker would leave out what it takes for damaged.
func TestAFailedReadIsNoDamageWithoutRetries(t *testing.T) {
	for _, read := range []func(vfs.FS) error{
		func(fs vfs.FS) error {
			found, err := Verify(fs, "data")
			return errors.Join(append(found.Damage, err)...)
		},
		func(fs vfs.FS) error {
			s, err := Open("data", Options{FS: fs, ReadOnly: true, Fatal: func(error) {}})
			if err != nil {
				return err
			}
			_, _, err = s.Get([]byte("x"))
			s.want(t, "x", longValue)
			return errors.Join(err, s.Close())
		},
	} {
		failEachRead(t, flushedAndLogged(t), syscall.ENOMEM, func(fs vfs.FS) {
			if err := read(fs); err != nil && (errors.Is(err, ErrDamaged) || !errors.Is(err, syscall.ENOMEM)) {
				t.Error(err)
			}
		})
	}
}
