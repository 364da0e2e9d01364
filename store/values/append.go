package values

import (
	"cmp"
	"context"
	"runtime/pprof"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// queuedFiles bounds the bytes that wait to be written, in units of Options.FileBytes. Beyond it Append blocks.
const queuedFiles = 4

// write is a value that waits to be written.
type write struct {
	file   *file
	offset int64
	value  []byte
	last   bool // of its file
}

// output is a file that is open for writing. Its fields are guarded by Log.mu.
type output struct {
	vfs.File
	named bool // its name is on the disk
	full  bool // nothing more is written to it
}

// Append adds a value, whose Checksum is sum. The value must not be empty, and must never change again. It can be read at once.
func (l *Log) Append(value []byte, sum uint32) Ref {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.queued >= queuedFiles*l.FileBytes && l.err == nil {
		l.changed.Wait()
	}
	if l.head == nil {
		l.head, l.headEnd = newFile(l.next), 0
		l.head.reusable = true
		l.files[l.next], l.next = l.head, l.next+1
	}
	ref := Ref{File: l.head.number, Offset: uint32(l.headEnd), Length: uint32(len(value)), Sum: sum}
	l.enqueue(value, ref.End() >= l.FileBytes)
	return ref
}

// Seal ends the newest file before it is full, so that it can be removed or packed.
func (l *Log) Seal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.head != nil {
		l.enqueue(nil, true)
	}
}

// Unsealed returns the lowest number of a file that may get further values.
func (l *Log) Unsealed() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.head != nil {
		return l.head.number
	}
	return l.next
}

// enqueue adds a write at the end of the newest file.
func (l *Log) enqueue(value []byte, last bool) {
	l.queue = append(l.queue, write{file: l.head, offset: l.headEnd, value: value, last: last})
	l.queued, l.headEnd = l.queued+int64(len(value)), l.headEnd+int64(len(value))
	l.head.size = max(l.head.size, l.headEnd)
	if last {
		l.head = nil
	}
	l.bytes.Add(int64(len(value)))
	if l.appended.Add(1) == 1 {
		l.writer.Go(func() { pprof.Do(context.Background(), pprof.Labels("store", "values"), l.run) })
	}
	l.changed.Broadcast()
}

// run carries out the writes in order, until Close or an error. Meanwhile Sync may wait for the disk.
func (l *Log) run(context.Context) {
	var out *output
	for {
		w, ok := l.nextWrite()
		if !ok {
			return
		}
		var err error
		if w.offset == 0 {
			out, err = l.create(w.file)
		}
		if err == nil && len(w.value) > 0 {
			_, err = out.WriteAt(w.value, w.offset)
		}
		l.endWrite(out, err)
	}
}

func (l *Log) nextWrite() (w write, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) == 0 && !l.closed {
		l.changed.Wait()
	}
	if len(l.queue) == 0 || l.err != nil {
		return w, false
	}
	return l.queue[0], true
}

// create opens a new file, a spare one if possible: overwriting needs neither new blocks nor new pages.
func (l *Log) create(f *file) (out *output, err error) {
	out = &output{}
	if spare := l.takeSpare(f); spare != nil {
		out.File, err = l.FS.ReuseForWrite(l.path(spare), l.path(f), Category)
	} else {
		out.File, err = l.FS.Create(l.path(f), Category)
	}
	if err == nil {
		l.mu.Lock()
		l.outputs = append(l.outputs, out)
		l.mu.Unlock()
	}
	return out, err
}

func (l *Log) endWrite(out *output, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.changed.Broadcast()
	if l.err = cmp.Or(l.err, err); l.err != nil {
		return
	}
	out.full = l.queue[0].last
	l.queued -= int64(len(l.queue[0].value))
	l.queue[0], l.queue = write{}, l.queue[1:]
	l.written++
}

// Sync returns when all values that were appended before the call are on the disk. If they are already, it costs nothing. After an error
// it never succeeds again.
func (l *Log) Sync() error {
	wanted := l.appended.Load()
	if l.synced.Load() >= wanted {
		return nil
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	written, outputs, err := l.awaitWrites(wanted)
	if err == nil {
		err = l.syncOutputs(outputs)
	}
	if err = l.endSync(outputs, err); err != nil {
		return err
	}
	l.synced.Store(written)
	for _, out := range outputs {
		if out.full {
			err = cmp.Or(err, out.Close())
		}
	}
	return err
}

// awaitWrites waits until this many writes are done. It returns how many are, and the outputs as they were then.
func (l *Log) awaitWrites(wanted uint64) (written uint64, outputs []output, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.written < wanted && l.err == nil {
		l.changed.Wait()
	}
	for _, out := range l.outputs {
		outputs = append(outputs, *out)
	}
	return l.written, outputs, l.err
}

func (l *Log) syncOutputs(outputs []output) error {
	for _, out := range outputs {
		if err := out.SyncData(); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(outputs, func(out output) bool { return !out.named }) {
		return l.syncDir()
	}
	return nil
}

// endSync records the result of a sync of the oldest outputs, and forgets those that were full.
func (l *Log) endSync(outputs []output, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.err = err
		l.changed.Broadcast()
		return err
	}
	for _, out := range outputs {
		if l.outputs[0].named = true; out.full { // only the last can be otherwise
			l.outputs = l.outputs[1:]
		}
	}
	return nil
}
