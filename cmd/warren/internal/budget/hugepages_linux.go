package budget

import "golang.org/x/sys/unix"

// AvoidHugePages turns transparent huge pages off for the process. Many distributions have them on, and the kernel then fills up each
// 2 MiB of which one page is in use. That takes back what the collector has released, and the collector does not release it twice: within
// minutes a drained broker would be nearly as large as when it was full. A failure changes nothing.
func AvoidHugePages() { _ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) }
