package meta

import (
	"fmt"
	"slices"
)

// Unreadable holds, by key, why a watcher of the store has skipped a pair. The watcher keeps its previous value for that key, and applies
// all other changes. Only a manual edit of the store produces such a pair.
type Unreadable map[string]error

// List names each key and its error, in order.
func (u Unreadable) List() []string {
	var list []string
	for key, err := range u {
		list = append(list, fmt.Sprintf("%q: %v", key, err))
	}
	slices.Sort(list)
	return list
}
