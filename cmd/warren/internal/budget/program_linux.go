package budget

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
)

// ReleaseProgram unmaps the resident pages of the executable. Most came in while libraries initialised, and would count against the budget
// for good. They stay in the system's cache, from which those in use come back. A failure changes nothing.
func ReleaseProgram() {
	if program, err := os.Readlink("/proc/self/exe"); err == nil && static() {
		release(program)
	}
}

// static reports whether the program runs without a loader. A loader writes to pages before it makes them read-only, and sandboxes that
// imitate Linux do not show that in smaps.
func static() bool {
	info, known := debug.ReadBuildInfo()
	return known && slices.Contains(info.Settings, debug.BuildSetting{Key: "-buildmode", Value: "exe"}) &&
		slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"})
}

// release unmaps the pages of a file's read-only mappings. It spares those with private pages, such as a debugger's breakpoints.
func release(file string) {
	for _, m := range mappingsOf(file) {
		if m.readOnly && m.kiB["Anonymous:"]+m.kiB["Swap:"] == 0 {
			_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, m.from, m.to-m.from, syscall.MADV_DONTNEED)
		}
	}
}

// mapping is an entry of /proc/self/smaps.
type mapping struct {
	from, to uintptr
	readOnly bool
	kiB      map[string]uint64
}

func mappingsOf(file string) (list []mapping) {
	smaps, _ := os.ReadFile("/proc/self/smaps")
	var sizes map[string]uint64 // of the current mapping; nil: it is of something else
	for line := range strings.Lines(string(smaps)) {
		name, rest, _ := strings.Cut(line, " ")
		if strings.HasSuffix(name, ":") {
			var size uint64
			if _, err := fmt.Sscan(rest, &size); err == nil && sizes != nil {
				sizes[name] = size
			}
			continue
		}
		sizes = nil
		m := mapping{readOnly: strings.HasPrefix(rest, "r-"), kiB: map[string]uint64{}}
		if _, err := fmt.Sscanf(name, "%x-%x", &m.from, &m.to); err == nil && strings.HasSuffix(rest, " "+file+"\n") {
			list, sizes = append(list, m), m.kiB
		}
	}
	return list
}
