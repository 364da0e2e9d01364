//go:build cgo

package budget

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

static void mapFrom(int bytes) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, bytes);
#endif
}
*/
import "C"

// storeOffHeap says that Pebble takes its memtables and its cache from C's allocator, as it does in a build with cgo.
const storeOffHeap = true

// mappedFrom is the size from which that allocator uses mmap, and so returns freed memory to the system. It is the size of the smallest memtable.
const mappedFrom = 1 << 20

// returnMemTables makes glibc return freed memtables to the system. By default it keeps some for each thread that has had one.
func returnMemTables() { C.mapFrom(mappedFrom) }
