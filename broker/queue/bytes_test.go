package queue

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// TestCommandsKeepTheirBytes: one description writes and reads a command, so a round trip does not notice a field that has moved. Logs
// on disks would. A new command adds a line to the file; a line changes only when its command gets a new field.
func TestCommandsKeepTheirBytes(t *testing.T) {
	golden, err := os.ReadFile("testdata/commands.hex")
	if err != nil {
		t.Fatal(err)
	}
	for op := range Op(255) {
		c := new(Set).newCommand(op)
		if c == nil {
			continue
		}
		fillFields(reflect.ValueOf(c).Elem(), new(int))
		switch c := c.(type) {
		case *Move:
			c.Parts[0].To, c.Parts[1].To = 1, 0
		case *Unsent:
			c.Numbers.spans = []span{{1, 2}, {4, 5}}
		}
		var b Batch
		b.Add(c)
		if line := fmt.Sprintf("%s %x\n", reflect.TypeOf(c).Elem().Name(), b.Bytes()); !strings.Contains(string(golden), line) {
			t.Errorf("not in the file: %s", line)
		}
		if read, err := new(Set).open(op, b.Bytes()); err != nil || !reflect.DeepEqual(read, c) {
			t.Errorf("%+v is read as %+v, %v", c, read, err)
		}
		for n := commandHead; n < b.Len(); n++ {
			if _, err := new(Set).open(op, b.Bytes()[:n]); err == nil {
				t.Errorf("%T is read from %d of its %d bytes", c, n, b.Len())
			}
		}
	}
}

// fillFields gives every exported field another value than its neighbours have.
func fillFields(v reflect.Value, n *int) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fillFields(field, n)
		}
		return
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fallthrough
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			fillFields(v.Index(i), n)
		}
	case v.Kind() == reflect.Bool:
		v.SetBool(*n%2 == 1)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint("s", *n))
	default:
		v.Set(reflect.ValueOf(*n + 1).Convert(v.Type()))
	}
	*n++
}

// TestASnapshotSaysByWhichMetadataQueuesAreConfigured, also if that was said before the group was raised.
func TestASnapshotSaysByWhichMetadataQueuesAreConfigured(t *testing.T) {
	for _, at := range []format.Version{format.V2, format.V3} {
		s, restored := NewSet(func(uint64, int64) {}), NewSet(func(uint64, int64) {})
		var b Batch
		b.Add(&Raise{Format: at})
		b.Add(&Configured{Revision: 9})
		b.Add(&Configured{Revision: 7}) // a store that was restored counts anew
		if _, err := s.Apply(&oplog.Entry{Index: 1, Batches: []oplog.Batch{{Data: b.Bytes()}}}, nil); err != nil {
			t.Fatal(err)
		}
		if err := restored.Restore(bytes.NewReader(snapshot(t, s))); err != nil || restored.Configured() != 7 {
			t.Errorf("format %d: revision %d, %v", at, restored.Configured(), err)
		}
	}
}

// TestSnapshotsKeepTheirBytes applies a stored log, which begins in format 2 and goes over to 3. It has the form that testdata/replay
// reads, and the checksums are those that it prints. Neither file ever changes.
func TestSnapshotsKeepTheirBytes(t *testing.T) {
	must := func(data []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	packed, err := gzip.NewReader(bytes.NewReader(must(os.ReadFile("testdata/log.gz"))))
	if err != nil {
		t.Fatal(err)
	}
	log, s := codec.Reader(must(io.ReadAll(packed))), NewSet(func(uint64, int64) {})
	var got strings.Builder
	for index := uint64(1); len(log.Data) > 0; index++ {
		e, err := oplog.ParseEntry(index, log.Take(log.Count(0)), nil)
		if err == nil {
			_, err = s.Apply(&e, nil)
		}
		if err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
		if index%10 == 0 {
			fmt.Fprintf(&got, "%d %08x\n", index, crc32.ChecksumIEEE(snapshot(t, s)))
		}
	}
	if got.String() != string(must(os.ReadFile("testdata/log.sums"))) {
		t.Errorf("the snapshots are not those of testdata/log.sums:\n%s", got.String())
	}
}
