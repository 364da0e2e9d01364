package management

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
)

// importLanes is how many objects a cluster imports concurrently, so that they share etcd transactions.
const importLanes = 128

// importInLanes is the concurrent form of importInOrder. Some objects after the rejected one may have been imported.
func (q *importing) importInLanes(of listSpec, objects []api.Object) (refused int, err error) {
	var lanes [importLanes][]int
	for i, o := range objects {
		lane := q.laneOf(of.list, o, i) % importLanes
		lanes[lane] = append(lanes[lane], i)
	}
	var mu sync.Mutex
	var working cluster.TaskGroup
	refused = len(objects)
	due := func(i int) bool {
		mu.Lock()
		defer mu.Unlock()
		return i < refused
	}
	take := func(lane []int) {
		own := *q.Request // each lane keeps the latest Catalog it has seen
		for n := 0; n < len(lane) && due(lane[n]); n++ {
			failed := of.takeOne(&importing{request: &request{&own, q.Server}}, objects[lane[n]])
			mu.Lock()
			if failed != nil && lane[n] < refused {
				refused, err = lane[n], failed
			}
			mu.Unlock()
		}
	}
	for _, lane := range lanes {
		working.Go(func() { take(lane) })
	}
	working.Wait()
	return refused, err
}

// laneOf returns the same number for objects whose order matters: objects with the same name, of which the first wins, and the bindings of
// an exchange that routes by binding order.
func (q *importing) laneOf(list string, o api.Object, index int) uint32 {
	vhost, _ := o["vhost"].(string)
	name, _ := o["name"].(string)
	if list == "bindings" {
		name, _ = o["source"].(string)
		if x := q.Editor.Catalog().VHost(vhost).Exchange(topology.CleanName(name)); x == nil || !x.Ordered() {
			return uint32(index)
		}
	}
	return crc32.ChecksumIEEE([]byte(topology.CleanName(name)))
}

// importPipelined is importInOrder with shared etcd transactions. An object starts when the one before it has passed its checks and joined a
// batch, so nothing behind an invalid object is imported.
func (q *importing) importPipelined(of listSpec, objects []api.Object) (refused int, err error) {
	var working cluster.TaskGroup
	var failed atomic.Bool
	errs, started := make([]error, len(objects)), map[string]bool{}
	for i, o := range objects {
		name := fmt.Sprint(o["name"])
		if of.list == "permissions" {
			name = fmt.Sprintln(o["vhost"], o["user"])
		}
		if started[name] || len(started) == importLanes { // the last of a name must win, and a failed batch is retried in any order
			working.Wait()
			clear(started)
		}
		if failed.Load() {
			break
		}
		started[name] = true
		passed := make(chan struct{})
		pass, own := sync.OnceFunc(func() { close(passed) }), *q.Request
		if limits, _ := o["limits"].(api.Object); of.list != "vhosts" || len(limits) == 0 { // a vhost's limits are checked in a later change
			own.HTTP = q.HTTP.WithContext(topology.WhenBatched(q.HTTP.Context(), pass))
		}
		working.Go(func() {
			defer pass()
			if errs[i] = of.takeOne(&importing{request: &request{&own, q.Server}, before: q.before}, o); errs[i] != nil {
				failed.Store(true)
			}
		})
		<-passed
	}
	working.Wait()
	return slices.IndexFunc(errs, func(err error) bool { return err != nil }), cmp.Or(errs...)
}
