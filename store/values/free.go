package values

import "slices"

// sparesMax is how many files are kept for reuse. Further ones are removed.
const sparesMax = 4

// Remove drops a sealed and synced file. Purge frees it.
func (l *Log) Remove(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.files[number]; f != nil {
		delete(l.files, number)
		l.retired = append(l.retired, f)
	}
}

// Purge frees the files that were dropped or replaced. With keepSpares some stay, to be overwritten. It reports whether others are still
// being read, and need another call. A file that cannot be removed stays until the next start.
func (l *Log) Purge(keepSpares bool) (again bool) {
	unused, inputs, again := l.takeUnused()
	for _, in := range inputs {
		_ = in.Close() // it was only read
	}
	for _, f := range l.beyondSpares(unused, keepSpares) {
		l.unlink(l.path(f))
	}
	return again
}

// takeUnused takes the retired files without users, and their inputs. more reports whether there are others.
func (l *Log) takeUnused() (unused []*file, inputs []*input, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retired = slices.DeleteFunc(l.retired, func(f *file) bool {
		if f.users == 0 {
			unused = append(unused, f)
		}
		return f.users == 0
	})
	l.idle = slices.DeleteFunc(l.idle, func(in *input) bool {
		gone := slices.Contains(unused, in.of)
		if gone {
			inputs = append(inputs, in)
		}
		return gone
	})
	return unused, inputs, len(l.retired) > 0
}

// beyondSpares returns the files to remove: those of unused that are not kept as spares, or all of these and the spares.
func (l *Log) beyondSpares(unused []*file, keepSpares bool) []*file {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !keepSpares {
		unused, l.spares = append(unused, l.spares...), nil
		return unused
	}
	return slices.DeleteFunc(unused, func(f *file) bool {
		keep := f.reusable && f.size <= 2*l.FileBytes && len(l.spares) < sparesMax
		if keep {
			l.spares = append(l.spares, f)
		}
		return keep
	})
}

// takeSpare returns a spare file that is to become f; nil if there is none.
func (l *Log) takeSpare(f *file) *file {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.spares)
	if n == 0 {
		return nil
	}
	spare := l.spares[n-1]
	l.spares, f.size = l.spares[:n-1], max(f.size, spare.size)
	return spare
}
