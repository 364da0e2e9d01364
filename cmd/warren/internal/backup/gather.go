package backup

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/english"
)

// Node gives access to the Source of a node.
type Node interface {
	Name() string
	Hold(most time.Duration) error
	Take() (Shown, error)
	LetGo() (held bool, err error)
	Read(group uint64) (blocks []byte, err error)
	End()
}

// Progress receives the progress of a backup: the bytes so far, and the position of the current group among all groups.
type Progress func(bytes int64, group, groups int)

// Result describes the contents of a backup.
type Result struct {
	Head
	Bytes   int64
	Missing []string // what could not be read on the node
}

// holds are the longest times for which nodes are held, in successive attempts: a busy node needs more time to confirm that it is held.
var holds = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second}

// errLetGo is returned when a node resumed writing before all had taken their snapshots.
var errLetGo = errors.New("the nodes do not answer fast enough to be held at the same moment; try again when there is less to do")

// Gather writes a backup of the nodes, which are all live nodes that hold groups. The first must answer.
func Gather(nodes []Node, to io.Writer, tell Progress) (r Result, err error) {
	defer end(nodes)
	nodes, shown, from, err := snapshotGroups(nodes)
	if err != nil {
		return r, err
	}
	r.Head = describe(nodes, shown)
	r.Groups = known(shown)
	head, err := json.Marshal(&r.Head)
	if err != nil {
		return r, err
	}
	w := &writer{to: to, tell: tell, result: &r, blocks: 1, nodes: nodes, reminded: time.Now()}
	if err := w.put(appendBlock(nil, &block{kind: kindHead, data: head})); err != nil {
		return r, err
	}
	if err := w.copy(nodes[newestMetadata(shown)], 0); err != nil {
		return r, err
	}
	for i, group := range r.Groups {
		w.group = i + 1
		if err := w.copy(nodes[from[group]], group); err != nil {
			return r, err
		}
	}
	return r, w.put(appendBlock(nil, &block{kind: kindEnd, data: binary.LittleEndian.AppendUint64(nil, w.blocks)}))
}

// While no node is down, a group that lacks members is waited for: it may be new, or its nodes may have just started.
const (
	openTime  = 5 * time.Second
	openPause = 500 * time.Millisecond // between attempts, each of which holds the nodes
)

// snapshotGroups takes snapshots that cover all groups. from has, for each group, the index of the node to copy it from.
func snapshotGroups(nodes []Node) (there []Node, shown []Shown, from map[uint64]int, err error) {
	for began := time.Now(); ; time.Sleep(openPause) {
		var absent error
		if there, shown, absent, err = snapshotAll(nodes); err != nil {
			return nil, nil, nil, err
		}
		if from, err = choose(known(shown), shown); err == nil {
			return there, shown, from, nil
		}
		if !shown[0].AllAlive || time.Since(began) >= openTime {
			return nil, nil, nil, errors.Join(err, absent)
		}
		end(there)
	}
}

// snapshotAll has the nodes take snapshots at one moment. Those that do not answer are left out, with the reasons in absent; the first node must answer.
func snapshotAll(nodes []Node) (there []Node, shown []Shown, absent, err error) {
	tries := holds
	if len(nodes) == 1 {
		tries = append([]time.Duration{0}, holds...) // a single broker needs no hold
	}
	for _, most := range tries {
		shown, failed, held := trySnapshot(nodes, most)
		if failed[0] != nil {
			return nil, nil, nil, failed[0]
		}
		there = nil
		for i, n := range nodes {
			if failed[i] == nil {
				there = append(there, n)
			}
		}
		if held && len(there) == len(nodes) {
			return there, shown, absent, nil
		}
		end(nodes)
		nodes, absent = there, errors.Join(absent, errors.Join(failed...))
	}
	return nil, nil, nil, errors.Join(errLetGo, absent)
}

func end(nodes []Node) {
	each(nodes, func(_ int, n Node) error { n.End(); return nil })
}

// each calls do for all nodes concurrently, and returns their errors.
func each(nodes []Node, do func(i int, n Node) error) (failed []error) {
	failed = make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			if err := do(i, n); err != nil {
				failed[i] = fmt.Errorf("node %s: %w", n.Name(), err)
			}
		})
	}
	all.Wait()
	return failed
}

// trySnapshot has all nodes take snapshots while none of them writes to the logs of its groups. held reports whether none did.
func trySnapshot(nodes []Node, most time.Duration) (shown []Shown, failed []error, held bool) {
	shown, held = make([]Shown, len(nodes)), true
	failed = hold(nodes, most)
	if errors.Join(failed...) != nil {
		return shown, failed, false
	}
	failed = each(nodes, func(i int, n Node) (err error) {
		shown[i], err = n.Take()
		return err
	})
	until := make([]bool, len(nodes))
	for i, err := range each(nodes, func(i int, n Node) (err error) {
		until[i], err = n.LetGo()
		return err
	}) {
		failed[i], held = errors.Join(failed[i], err), held && until[i]
	}
	return shown, failed, held
}

// hold holds nodes one after another, in the order of their names, so that two concurrent backups cannot deadlock.
func hold(nodes []Node, most time.Duration) (failed []error) {
	failed = make([]error, len(nodes))
	order := slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return cmp.Compare(a.Name(), b.Name()) })
	for _, n := range order {
		if err := n.Hold(most); err != nil {
			failed[slices.Index(nodes, n)] = fmt.Errorf("node %s: %w", n.Name(), err)
		}
	}
	return failed
}

// known returns all groups that any node knows of. One node may learn of a new group before another.
func known(shown []Shown) (groups []uint64) {
	for i := range shown {
		groups = append(groups, shown[i].Known...)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// newestMetadata returns the node from which the metadata are copied. Older ones may lack the key that messages are sealed with.
func newestMetadata(shown []Shown) (from int) {
	for i := range shown {
		if shown[i].Revision > shown[from].Revision {
			from = i
		}
	}
	return from
}

// choose returns the node from which each group is copied: the one with the newest log. A majority of the members must have answered: then
// that node has all committed entries, like the winner of an election.
func choose(groups []uint64, shown []Shown) (from map[uint64]int, err error) {
	from = map[uint64]int{}
	best, numbers := map[uint64]Member{}, map[uint64][]uint64{}
	for i := range shown {
		for _, m := range shown[i].Groups {
			numbers[m.Group] = append(numbers[m.Group], shown[i].Node)
			if old, ok := best[m.Group]; !ok || m.newer(&old) {
				best[m.Group], from[m.Group] = m, i
			}
		}
	}
	for _, group := range groups {
		m, there := best[group]
		count := 0
		for _, voter := range m.Voters {
			if slices.Contains(numbers[group], voter) {
				count++
			}
		}
		if !there {
			return nil, fmt.Errorf("group %d: no node that holds it answered: warren doctor says what is wrong", group)
		}
		if 2*count <= len(m.Voters) && len(m.Voters) > 0 {
			return nil, fmt.Errorf("group %d: only %d of its %s answered, and what was confirmed may be on the others alone: warren doctor says what is wrong",
				group, count, english.Count(len(m.Voters), "member"))
		}
		if i, ok := intactInstead(&m, shown); m.Damaged && ok {
			from[group] = i
		}
	}
	return from, nil
}

// intactInstead returns a node with an intact copy that has all committed entries of the newest one: it is as new, or the newest of an
// intact majority.
func intactInstead(newest *Member, shown []Shown) (from int, ok bool) {
	var best Member
	count := 0
	for i := range shown {
		for _, m := range shown[i].Groups {
			same := m.Group == newest.Group && m.Era == newest.Era && slices.Equal(m.Voters, newest.Voters)
			if !same || m.Damaged || !slices.Contains(m.Voters, shown[i].Node) {
				continue
			}
			if count++; count == 1 || m.newer(&best) {
				best, from = m, i
			}
		}
	}
	return from, count > 0 && !newest.newer(&best) || 2*count > len(newest.Voters)
}

func (m *Member) newer(than *Member) bool {
	return cmp.Or(cmp.Compare(m.Era, than.Era), cmp.Compare(m.Term, than.Term), cmp.Compare(m.Index, than.Index)) > 0
}

func describe(nodes []Node, shown []Shown) Head {
	h := Head{Version: version, Made: time.Now().UTC().Truncate(time.Second)}
	for i := range shown {
		h.Format, h.Mark = max(h.Format, shown[i].Format), max(h.Mark, shown[i].Mark)
		h.Nodes = append(h.Nodes, nodes[i].Name())
	}
	return h
}

// writer writes the blocks that nodes send, and checks that they are intact.
type writer struct {
	to     io.Writer
	tell   Progress
	result *Result
	group  int // position of the group that is being copied
	blocks uint64

	nodes    []Node
	reminded time.Time
}

// copy writes a node's data of a group. It reads the next blocks while it writes the previous ones.
func (w *writer) copy(from Node, group uint64) error {
	blocks, err := from.Read(group)
	for err == nil && len(blocks) > 0 {
		var reading sync.WaitGroup
		now := blocks
		reading.Go(func() { blocks, err = from.Read(group) })
		failed := w.write(now)
		if reading.Wait(); failed != nil {
			return failed
		}
	}
	if err != nil {
		return fmt.Errorf("node %s: %w", from.Name(), err)
	}
	return nil
}

// write writes blocks of a node, if they are intact.
func (w *writer) write(blocks []byte) error {
	r := reader{r: bytes.NewReader(blocks)}
	for int(r.at) < len(blocks) {
		b, err := r.next()
		if err != nil {
			return fmt.Errorf("what a node gives is not a part of a backup: %w", err)
		}
		if b.kind == kindMissing {
			w.result.Missing = append(w.result.Missing, string(b.data))
		}
	}
	w.blocks += r.blocks
	return w.put(blocks)
}

func (w *writer) put(blocks []byte) error {
	n, err := w.to.Write(blocks)
	w.result.Bytes += int64(n)
	w.tell(w.result.Bytes, w.group, len(w.result.Groups))
	w.remind()
	return err
}

// remind keeps the nodes that wait for their turn from giving the backup up as idle. A repeated LetGo has no other effect. A node that fails
// matters only when it is read.
func (w *writer) remind() {
	if time.Since(w.reminded) >= idleTime/5 {
		each(w.nodes, func(_ int, n Node) error { _, err := n.LetGo(); return err })
		w.reminded = time.Now()
	}
}
