package session

import (
	"maps"
	"time"
)

// listsKept is how many orders, or messages that wait for several groups, a connection keeps room for when a burst is over.
const listsKept = 64

// trimLater has the writer give up, after idleTime, the lists that a burst has grown. No budget counts them, and thousands of connections
// may each have had one burst.
func (w *writer) trimLater() {
	if w.trimming == nil {
		w.trimming = time.AfterFunc(idleTime, func() { w.box.add(order{do: (*writer).trim, lazy: true, passable: true}) })
	}
}

func (w *writer) stopTrimming() {
	if w.trimming != nil {
		w.trimming.Stop()
	}
}

func (w *writer) trim() {
	w.trimming, w.grown = nil, false
	w.box.trim()
	for _, o := range w.channels {
		c := &o.confirms
		if c.need == nil {
			continue
		}
		need := make(map[uint64][]uint64, len(c.need)) // a map does not shrink
		maps.Copy(need, c.need)
		c.need, w.grown = need, w.grown || len(need) > listsKept
		if len(c.fresh) == 0 {
			c.fresh = nil
		}
	}
}
