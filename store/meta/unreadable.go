package meta

import (
	"fmt"
	"slices"
)

// Unreadable holds, by key, why a follower of the store has passed over a pair. The follower keeps what it had for that key, and takes
// every other change. Only an edit of the store by hand writes such a pair.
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
