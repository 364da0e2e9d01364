package management

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// list is a list of definitions with so many objects, one to a line.
func list(name string, count int, object func(i int) string) string {
	objects := make([]string, count)
	for i := range objects {
		objects[i] = object(i)
	}
	return `"` + name + `":[` + strings.Join(objects, ",\n") + "]"
}

// TestAClusterImportsAsABrokerDoes, though many objects at a time: the first of a name counts, and bindings keep their order where that counts.
func TestAClusterImportsAsABrokerDoes(t *testing.T) {
	file := "{" + strings.Join([]string{
		list("queues", 600, func(i int) string { return fmt.Sprintf(`{"name":"q%d","arguments":{"x-max-length":%d}}`, i%300, i) }),
		list("exchanges", 400, func(i int) string {
			return fmt.Sprintf(`{"name":"x%d","type":%q}`, i%200, []string{"x-consistent-hash", "direct"}[min(i, 1)])
		}),
		list("bindings", 600, func(i int) string {
			return fmt.Sprintf(`{"source":"x%d","destination":"q%d","destination_type":"queue","routing_key":"1"}`, i%2, 299-i/2)
		}),
	}, ",") + "}"
	var exports [2]string
	for i := range exports {
		w := newWorld(t)
		w.Editor.Shared = i == 1
		w.do(204, "POST", "/definitions/%2F", file)
		exports[i] = w.do(200, "GET", "/definitions/%2F", "").body
		v, last := w.Editor.Catalog().VHost("/"), int64(0)
		for n := 299; n >= 0; n-- {
			for e := range v.Queue(fmt.Sprint("q", n)).Incoming {
				if e.Source != "x0" {
					continue
				}
				if e.Revision < last {
					t.Fatalf("q%d has joined the ring before its turn", n)
				}
				last = e.Revision
			}
		}
	}
	if exports[0] != exports[1] {
		t.Errorf("a broker has\n%s\nand a cluster\n%s", exports[0], exports[1])
	}
}

// TestAClusterNamesTheFirstObjectThatIsRefused, and has all before it.
func TestAClusterNamesTheFirstObjectThatIsRefused(t *testing.T) {
	w := newWorld(t)
	w.Editor.Shared = true
	got := w.do(400, "POST", "/definitions/%2F", "{"+list("queues", 1000, func(i int) string {
		return fmt.Sprintf(`{"name":"q%d","arguments":{"x-max-length":%d}}`, i, 499-i)
	})+"}")
	if !strings.Contains(got.body, "'q500'") || !strings.Contains(got.body, "line 501,") {
		t.Errorf("it says %s", got.body)
	}
	if n := w.Editor.Catalog().VHost("/").QueueCount(); n != 500 {
		t.Errorf("there are %d queues", n)
	}
}

// apart are other nodes of which it cannot be known what they have, or what they have changed.
type apart struct{ newest, spread error }

// Newest implements topology.Others.
func (a apart) Newest(context.Context) error { return a.newest }

// Spread implements topology.Others.
func (a apart) Spread(context.Context, int64, bool) error { return a.spread }

// TestAnImportSkipsNoQueueThatOtherNodesMayLack: an import before it may have been refused for them, or one of them may have deleted the queue.
func TestAnImportSkipsNoQueueThatOtherNodesMayLack(t *testing.T) {
	const file = `{"queues":[{"name":"q"}]}`
	w, silence := newWorld(t), errors.New("nobody answers")
	w.do(204, "POST", "/definitions/%2F", file)
	for _, others := range []apart{{spread: silence}, {newest: silence}} {
		w.Editor.Others = others
		w.do(503, "POST", "/definitions/%2F", file)
	}
	w.Editor.Others = apart{}
	w.do(204, "POST", "/definitions/%2F", file)
}
