package runs

import (
	"bytes"
	"math"
	"slices"

	"github.com/warrenmq/warren/broker/queue/codec"
)

// sortedMax is how many keys are written in sorted order, which keeps the bytes of small snapshots the same in all versions. No reader
// relies on it, and sorting millions would stop the group for seconds.
const sortedMax = 1 << 10

// Code codes three lists: the keys with their state, the holders by place, and for a cache the keys by age.
func (k *Keys) Code(c *codec.Codec, cache bool) {
	if c.Reading {
		k.readKeys(c, cache)
		k.readHolders(c)
		k.readAges(c)
		return
	}
	order := k.order()
	if len(order) <= sortedMax {
		slices.SortFunc(order, func(a, b int32) int { return bytes.Compare(k.textOf(int(a)), k.textOf(int(b))) })
	}
	c.List(&order, func(i *int32) {
		holders := int(k.list[*i].holders)
		k.writeText(c, int(*i))
		c.Int32(&holders)
		c.Int64(&k.list[*i].until)
	})
	c.Count(k.holding)
	for _, h := range k.holders {
		if at := h.place(); h.key != removed {
			at.Code(c)
			k.writeText(c, int(h.key))
		}
	}
	var ages []int32
	if cache {
		ages = k.order()
	}
	c.List(&ages, func(i *int32) { k.writeText(c, int(*i)) })
}

// order returns the positions of the keys in an order that is the same on all members, also on one that was restored from a sorted
// snapshot: by their first holders, or by age.
func (k *Keys) order() []int32 {
	order, listed := make([]int32, 0, k.count), make([]bool, len(k.list))
	note := func(i int32) {
		if i != removed && !listed[i] && k.list[i].holders != removed {
			order, listed[i] = append(order, i), true
		}
	}
	for _, h := range k.holders {
		note(h.key)
	}
	for i := range k.list {
		note(int32(i))
	}
	return order
}

func (k *Keys) writeText(c *codec.Codec, i int) {
	text := k.textOf(i)
	c.Bytes(&text)
}

func readText(c *codec.Codec) []byte { return c.Take(c.Count(0)) }

func (k *Keys) isAt(i int, text []byte) bool {
	return i < len(k.list) && bytes.Equal(k.textOf(i), text)
}

func (k *Keys) readKeys(c *codec.Codec, cache bool) {
	for n := c.Count(0); n > 0 && !c.Bad; n-- {
		text, holders, until := readText(c), 0, int64(0)
		c.Int32(&holders)
		c.Int64(&until)
		if c.Require((holders == 0) == cache && holders <= math.MaxInt32 && !k.Has(text)); !c.Bad {
			i := k.add(text, until)
			k.list[i].holders = int32(holders)
		}
	}
}

func (k *Keys) readHolders(c *codec.Codec) {
	held, i := make([]int32, len(k.list)), -1
	for n := c.Count(0); n > 0 && !c.Bad; n-- {
		var at Place
		at.Code(c)
		if text := readText(c); k.isAt(i+1, text) { // as a rule, in a set that is not sorted
			i++
		} else {
			i = k.find(text)
		}
		if c.Require(i != removed && held[i] < k.list[i].holders); !c.Bad {
			held[i]++
			k.addHolder(at, i)
		}
	}
}

// readAges puts the cached keys into the order of their age, unless they are in it.
func (k *Keys) readAges(c *codec.Codec) {
	inOrder := true
	for next, n := 0, c.Count(0); next < n && !c.Bad; next++ {
		text := readText(c)
		if inOrder = inOrder && k.isAt(next, text); inOrder {
			continue
		}
		i := k.find(text)
		if c.Require(i != removed && k.list[i].holders == 0); !c.Bad {
			until := k.list[i].until
			k.remove(i)
			k.add(text, until)
		}
	}
	k.tidy()
}
