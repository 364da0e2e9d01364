package values

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

const fileBytes, idleMax = 4 << 10, 16

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, fs vfs.FS) *Log {
	t.Helper()
	l, err := Open(Options{FS: fs, Dir: "/", FileBytes: fileBytes, IdleFiles: idleMax})
	must(t, err)
	return l
}

// valueOf returns the bytes of a value, which differ with n.
func valueOf(n, size int) []byte {
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(value)
	return value
}

// stored is values by their Ref.
type stored map[Ref][]byte

// add appends count values of 1 KiB, four to a file.
func (s stored) add(l *Log, count int) (refs []Ref) {
	for range count {
		value := valueOf(int(l.Appended()>>10), 1<<10)
		ref := l.Append(value, Checksum(value))
		s[ref], refs = value, append(refs, ref)
	}
	return refs
}

func (s stored) check(t *testing.T, l *Log) {
	t.Helper()
	for ref, want := range s {
		if got, err := read(l, ref); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%+v is not what was appended: %v", ref, err)
		}
	}
}

func read(l *Log, ref Ref) ([]byte, error) {
	value := make([]byte, ref.Length)
	return value, l.Read(ref, value)
}

func names(t *testing.T, fs vfs.FS) string {
	t.Helper()
	list, err := fs.List("/")
	must(t, err)
	slices.Sort(list)
	return strings.Join(list, " ")
}

func purge(t *testing.T, l *Log, keepSpares bool) {
	t.Helper()
	if l.Purge(keepSpares) {
		t.Fatal("a file is still being read")
	}
}

// TestValuesAreThereAtOnceAndAfterACrash, once they are synced: in more files than stay open, and one that is longer than a file.
func TestValuesAreThereAtOnceAndAfterACrash(t *testing.T) {
	fs, all := vfs.NewCrashableMem(), stored{}
	l := open(t, fs)
	all.add(l, 4*(idleMax+2)+1)
	long := valueOf(999, 3*fileBytes)
	all[l.Append(long, Checksum(long))] = long
	all.add(l, 2)
	all.check(t, l)
	must(t, l.Sync())
	crashed := open(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	all.check(t, crashed)
	all.add(crashed, 5)
	all.check(t, crashed)
	must(t, errors.Join(l.Close(), crashed.Close()))
}

// TestValuesThatArriveDuringASyncWaitForTheNext, and so does the name of their file.
func TestValuesThatArriveDuringASyncWaitForTheNext(t *testing.T) {
	for _, c := range []struct {
		during errorfs.OpKind
		round  int
	}{{errorfs.OpFileSync, 0}, {errorfs.OpFileSyncData, 1}} { // the sync of the directory; that of a file whose name is on the disk
		fs, all, round := vfs.NewCrashableMem(), stored{}, 0
		var l *Log
		l = open(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == c.during && round == c.round {
				all.add(l, 4)
				all.check(t, l) // waits until they are written
			}
			return nil
		})))
		for ; round <= c.round; round++ {
			all.add(l, 1)
			must(t, l.Sync())
		}
		must(t, l.Sync())
		crashed := open(t, fs.CrashClone(vfs.CrashCloneCfg{}))
		all.check(t, crashed)
		must(t, errors.Join(l.Close(), crashed.Close()))
	}
}

// TestAFileIsReusedUnderANewNumber, and its old values are then unreadable, not wrong.
func TestAFileIsReusedUnderANewNumber(t *testing.T) {
	fs, all := vfs.NewMem(), stored{}
	l := open(t, fs)
	old := stored{}.add(l, 4*(sparesMax+1))
	must(t, l.Sync())
	for _, number := range l.Files() {
		l.Remove(number)
	}
	purge(t, l, true)
	all.add(l, 5)
	must(t, l.Sync())
	if got := names(t, fs); got != "000001.values 000002.values 000006.values 000007.values" || l.DiskBytes() != sparesMax*fileBytes {
		t.Error(got, l.DiskBytes())
	}
	all.check(t, l)
	for _, ref := range old {
		if _, err := read(l, ref); !errors.Is(err, ErrUnreadable) {
			t.Error(ref, err)
		}
	}
	purge(t, l, false)
	if got := names(t, fs); got != "000006.values 000007.values" {
		t.Error(got)
	}
	must(t, l.Close())
}

// TestAFileThatIsReadIsNotFreed until the read has ended.
func TestAFileThatIsReadIsNotFreed(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs)
	stored{}.add(l, 4)
	must(t, l.Sync())
	must(t, l.withInput(1, func(*input) error {
		l.Remove(1)
		if !l.Purge(false) || names(t, fs) == "" {
			t.Error("the file is gone")
		}
		return nil
	}))
	if purge(t, l, false); names(t, fs) != "" {
		t.Error(names(t, fs))
	}
	must(t, l.Close())
}

// TestACopyOutlivesTheReuseOfFiles, also where it is made of links, which a later process does not know of.
func TestACopyOutlivesTheReuseOfFiles(t *testing.T) {
	for _, c := range []struct{ link, restart bool }{{false, false}, {true, false}, {true, true}} {
		fs, all := vfs.NewMem(), stored{}
		l := open(t, fs)
		all.add(l, 10)
		must(t, errors.Join(fs.MkdirAll("/copy", 0o700), l.CopyTo("/copy", c.link)))
		if c.restart {
			must(t, l.Close())
			l = open(t, fs)
		}
		l.Seal()
		must(t, l.Sync())
		for _, number := range l.Files() {
			l.Remove(number)
		}
		purge(t, l, true)
		stored{}.add(l, 12)
		must(t, l.Close())
		copied, err := Open(Options{FS: fs, Dir: "/copy", FileBytes: fileBytes})
		must(t, err)
		all.check(t, copied)
		must(t, copied.Close())
	}
}

// TestACopyLeavesOutAFileThatIsDroppedMeanwhile, and does not fail.
func TestACopyLeavesOutAFileThatIsDroppedMeanwhile(t *testing.T) {
	var l *Log
	l = open(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Path == "/copy/000001.values" {
			l.Remove(2)
		}
		return nil
	})))
	stored{}.add(l, 12)
	must(t, errors.Join(l.FS.MkdirAll("/copy", 0o700), l.CopyTo("/copy", false), l.Close()))
	if copied, err := l.FS.List("/copy"); len(copied) != 2 {
		t.Error(copied, err)
	}
}

// TestPackingKeepsReferences, twice over, and wherever a crash interrupts it.
func TestPackingKeepsReferences(t *testing.T) {
	disk, all := vfs.NewCrashableMem(), stored{}
	var crashes []*vfs.MemFS
	var watched atomic.Bool
	l := open(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(errorfs.Op) error {
		for _, percent := range []int{0, 50, 100} {
			if watched.Load() {
				crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(1, uint64(len(crashes))))}))
			}
		}
		return nil
	})))
	refs := all.add(l, 4)
	must(t, l.Sync())
	watched.Store(true)
	for _, live := range [][]Ref{{refs[3], refs[0], refs[1]}, {refs[1], refs[3]}} {
		must(t, l.Pack(1, live))
		purge(t, l, false)
	}
	watched.Store(false)
	if got := names(t, disk); got != "000001-2-2072.values" || l.Size(1) != 2<<10+2*rowSize+footerSize {
		t.Error(got, l.Size(1))
	}
	if _, err := read(l, refs[0]); !errors.Is(err, ErrUnreadable) {
		t.Error(err)
	}
	must(t, l.Close())
	delete(all, refs[0])
	delete(all, refs[2])
	for _, fs := range append(crashes, disk) {
		l := open(t, fs)
		if purge(t, l, false); strings.Contains(names(t, fs), " ") {
			t.Error("left over:", names(t, fs))
		}
		all.check(t, l)
		must(t, l.Close())
	}
}

// rewrite replaces the content of a file.
func rewrite(t testing.TB, fs vfs.FS, name string, change func([]byte) []byte) {
	t.Helper()
	f, err := fs.Open(name)
	must(t, err)
	var content bytes.Buffer
	_, err = content.ReadFrom(f)
	must(t, errors.Join(err, f.Close()))
	f, err = fs.Create(name, Category)
	must(t, err)
	_, err = f.Write(change(content.Bytes()))
	must(t, errors.Join(err, f.Close()))
}

// TestDamageIsNeverTakenForAValue: every changed byte and every cut of a file, packed or not, gives an error that names the file.
func TestDamageIsNeverTakenForAValue(t *testing.T) {
	for _, name := range []string{"000001.values", "000001-1-92.values"} {
		whole, all := vfs.NewCrashableMem(), stored{}
		l := open(t, whole)
		var refs []Ref
		for n := range 3 {
			refs = append(refs, l.Append(valueOf(n, 20), Checksum(valueOf(n, 20))))
			all[refs[n]] = valueOf(n, 20)
		}
		l.Seal()
		if must(t, l.Sync()); name != "000001.values" {
			must(t, l.Pack(1, refs))
		}
		size := int(l.Size(1))
		must(t, l.Close())
		for at := range 2 * size {
			fs := whole.CrashClone(vfs.CrashCloneCfg{})
			rewrite(t, fs, "/"+name, func(content []byte) []byte {
				if at >= size {
					return content[:at-size]
				}
				content[at] ^= 0x10
				return content
			})
			l, unreadable := open(t, fs), 0
			for ref, want := range all {
				if got, err := read(l, ref); errors.Is(err, ErrUnreadable) && strings.Contains(err.Error(), name) {
					unreadable++
				} else if err != nil || !bytes.Equal(got, want) {
					t.Fatalf("%s, harm %d: %+v: %v", name, at, ref, err)
				}
			}
			if must(t, l.Close()); unreadable == 0 || at < 60 && unreadable > 1 {
				t.Errorf("%s, harm %d: %d values are unreadable", name, at, unreadable)
			}
		}
	}
}

// TestACutFileIsNotPacked, and is read again once an intact one has taken its place.
func TestACutFileIsNotPacked(t *testing.T) {
	fs, all := vfs.NewMem(), stored{}
	l := open(t, fs)
	refs := all.add(l, 4)
	must(t, l.Sync())
	var whole []byte
	rewrite(t, fs, "/000001.values", func(content []byte) []byte { whole = bytes.Clone(content); return content[:fileBytes-1] })
	if err := l.Pack(1, refs[2:]); !errors.Is(err, ErrUnreadable) || names(t, fs) != "000001.values" {
		t.Error(names(t, fs), err)
	}
	rewrite(t, fs, "/000001.values", func([]byte) []byte { return whole })
	all.check(t, l)
	must(t, l.Close())
}

// FuzzPackedFile reads any bytes as a packed file.
func FuzzPackedFile(f *testing.F) {
	f.Add([]byte("abc\x05\x00\x00\x00\x03\x00\x00\x00\x01\x00\x00\x00"), uint32(5))
	f.Fuzz(func(t *testing.T, content []byte, offset uint32) {
		fs := vfs.NewMem()
		out, err := fs.Create("/000001-1.values", Category)
		must(t, err)
		sum := Checksum(content[min(3, len(content)):]) // right for a table behind three bytes
		_, err = out.Write(append(slices.Clone(content), byte(sum), byte(sum>>8), byte(sum>>16), byte(sum>>24)))
		must(t, errors.Join(err, out.Close()))
		l := open(t, fs)
		got, err := read(l, Ref{File: 1, Offset: offset, Length: 3, Sum: Checksum([]byte("abc"))})
		if err == nil && string(got) != "abc" || err != nil && !errors.Is(err, ErrUnreadable) {
			t.Error(got, err)
		}
		must(t, l.Close())
	})
}

// TestAMissingFileKeepsItsNumber, and is read when it is back.
func TestAMissingFileKeepsItsNumber(t *testing.T) {
	fs, all := vfs.NewMem(), stored{}
	l := open(t, fs)
	all.add(l, 8)
	must(t, errors.Join(l.Close(), fs.Rename("/000002.values", "/away")))
	l = open(t, fs)
	for _, c := range []struct {
		number uint64
		end    int64
		want   string
	}{{1, fileBytes, ""}, {1, fileBytes + 1, "000001.values: a value cannot be read: it has 4096 bytes"}, {2, 1, "000002.values: a value cannot be read: it is missing"}} {
		if err := l.Expect(c.number, c.end); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Error(c, err)
		}
	}
	all.add(l, 1)
	must(t, errors.Join(l.Sync(), fs.MkdirAll("/copy", 0o700)))
	if err := l.CopyTo("/copy", false); !errors.Is(err, ErrUnreadable) {
		t.Error("a copy without the file:", err)
	}
	must(t, fs.Rename("/away", "/000002.values"))
	all.check(t, l)
	must(t, l.Close())
}

// TestAFailureIsFinal, whichever call of the file system fails: a second sync could succeed although the pages are gone.
func TestAFailureIsFinal(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWriteAt, errorfs.OpFileSyncData, errorfs.OpFileSync} {
		var failed atomic.Bool
		l := open(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind && failed.CompareAndSwap(false, true) {
				return syscall.EIO
			}
			return nil
		})))
		for range 2 {
			stored{}.add(l, 4*queuedFiles+2) // does not block
			if err := l.Sync(); !errors.Is(err, syscall.EIO) {
				t.Error(kind, err)
			}
		}
		if err := l.Close(); !errors.Is(err, syscall.EIO) {
			t.Error(kind, err)
		}
	}
}
