//go:build !cgo

package budget

// storeOffHeap is false without cgo: Pebble's memtables and cache are on Go's heap.
const storeOffHeap = false

func returnMemTables() {}
