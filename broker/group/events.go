package group

import (
	"math/bits"
	"sync"
)

// Messages of different sizes are an event each, so a burst makes a long list. Sessions share the memory of those: if each kept its longest,
// a thousand consumers would keep hundreds of megabytes.

// eventsKept is the largest capacity that an empty list keeps.
const eventsKept = 32

// spareEvents[i] holds empty lists with a capacity of 1<<i.
var spareEvents [bits.UintSize]sync.Pool

// GrowEvents makes room for n more events. The list must be nil or stem from GrowEvents; it is handed over.
func GrowEvents(list []Event, n int) []Event {
	if len(list)+n <= cap(list) {
		return list
	}
	class := bits.Len(uint(len(list) + n - 1))
	var grown []Event
	if spare, ok := spareEvents[class].Get().(*[]Event); ok {
		grown = *spare
	} else {
		grown = make([]Event, 0, 1<<class)
	}
	grown = append(grown, list...)
	EmptyEvents(list)
	return grown
}

// EmptyEvents takes over a list from GrowEvents, and returns an empty one.
func EmptyEvents(list []Event) []Event {
	if clear(list); cap(list) <= eventsKept {
		return list[:0]
	}
	spareEvents[bits.Len(uint(cap(list)))-1].Put(new(list[:0]))
	return nil
}
