package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/meta"
)

// stand is a node that has a pair in each group, with its own name for a value.
type stand struct {
	name  string
	shown Shown
	late  int // so many times it goes on too soon
	gone  bool
	held  int // how often it was
	given map[uint64]bool
}

func (s *stand) Name() string             { return s.name }
func (s *stand) Hold(time.Duration) error { return s.hold() }
func (s *stand) Take() (Shown, error)     { return s.shown, nil }
func (s *stand) LetGo() (bool, error)     { s.late--; return s.late < 0, nil }
func (s *stand) End()                     { s.given = map[uint64]bool{} }
func (s *stand) hold() error {
	if s.gone {
		return errors.New("it is frozen")
	}
	s.held++
	return nil
}

func (s *stand) Read(group uint64) ([]byte, error) {
	if s.given[group] {
		return nil, nil
	}
	s.given[group] = true
	if group == 0 {
		pair := appendPair(nil, keys.Meta("global/x"), append(make([]byte, 8), '1'))
		return appendBlock(nil, &block{kind: kindMeta, data: pair}), nil
	}
	return appendBlock(nil, &block{kind: kindGroup, group: group, data: appendPair(nil, keys.HardState(group), []byte(s.name))}), nil
}

// three are nodes of a cluster with groups 1 and 2, of which the second node has more, and the third is behind.
func three() []Node {
	list := []Node{}
	for i, name := range []string{"one", "two", "three"} {
		node := uint64(i + 1)
		voters := []uint64{1, 2, 3}
		list = append(list, &stand{name: name, given: map[uint64]bool{}, shown: Shown{Node: node, Known: []uint64{1, 2}, Mark: 10 * node, Groups: []Member{
			{Group: 1, Term: 5, Index: []uint64{100, 101, 90}[i], Voters: voters},
			{Group: 2, Term: []uint64{6, 5, 5}[i], Index: []uint64{50, 99, 99}[i], Voters: voters}, // the newer term has more, as in an election
		}}})
	}
	return list
}

func nothing(int64, int, int) {}

// TestEachGroupIsThatOfTheNewestLog, if most of its members were held at the same moment.
func TestEachGroupIsThatOfTheNewestLog(t *testing.T) {
	nodes := three()
	nodes[1].(*stand).late = 2
	var file bytes.Buffer
	r, err := Gather(nodes, &file, nothing)
	if err != nil || r.Mark != 30 || r.Bytes != int64(file.Len()) {
		t.Fatal(r, err)
	}
	if held := nodes[0].(*stand).held; held != 3 {
		t.Errorf("it was held %d times", held)
	}
	from := map[uint64]string{}
	in := reader{r: bytes.NewReader(file.Bytes())}
	for !in.ended {
		b, err := in.next()
		if err != nil {
			t.Fatal(err)
		}
		if b.kind == kindGroup {
			if err := b.pairs(func(_, value []byte) error { from[b.group] = string(value); return nil }); err != nil {
				t.Fatal(err)
			}
		}
	}
	if from[1] != "two" || from[2] != "one" {
		t.Errorf("%v", from)
	}
	if _, err := Gather(nodes[1:2], &file, nothing); err == nil || !strings.Contains(err.Error(), "only 1 of its 3 members") {
		t.Errorf("%v", err)
	}
	nodes[1].(*stand).late = 100
	if _, err := Gather(nodes, &file, nothing); !errors.Is(err, errLetGo) {
		t.Errorf("%v", err)
	}
}

// TestNodesThatAreAwayAreLeftOut, as long as most members of each group are there.
func TestNodesThatAreAwayAreLeftOut(t *testing.T) {
	nodes := three()
	nodes[2].(*stand).gone = true
	r, err := Gather(nodes, io.Discard, nothing)
	if err != nil || !slices.Equal(r.Nodes, []string{"one", "two"}) {
		t.Errorf("%v %v", r.Nodes, err)
	}
	nodes[1].(*stand).gone = true
	_, err = Gather(nodes, io.Discard, nothing)
	if err == nil || !strings.Contains(err.Error(), "only 1 of its 3 members") || !strings.Contains(err.Error(), "node two: it is frozen") {
		t.Errorf("%v", err)
	}
}

// shared is a stand that another backup may hold.
type shared struct {
	*stand
	lock *sync.Mutex
}

func (s shared) Hold(time.Duration) error { s.lock.Lock(); return nil }
func (s shared) LetGo() (bool, error)     { s.lock.Unlock(); return true, nil }

// TestBackupsAtTheSameTimeDoNotWaitForEachOther, whichever node each is taken on.
func TestBackupsAtTheSameTimeDoNotWaitForEachOther(t *testing.T) {
	locks := map[string]*sync.Mutex{"one": {}, "two": {}, "three": {}}
	var both sync.WaitGroup
	for _, reversed := range []bool{false, true} {
		both.Go(func() {
			for range 100 {
				nodes := three()
				for i, n := range nodes {
					nodes[i] = shared{n.(*stand), locks[n.Name()]}
				}
				if reversed {
					slices.Reverse(nodes)
				}
				if _, err := Gather(nodes, io.Discard, nothing); err != nil {
					t.Error(err)
				}
			}
		})
	}
	both.Wait()
}

// TestAGroupThatOneNodeKnowsOfIsCopied: others hear of new ones a little later.
func TestAGroupThatOneNodeKnowsOfIsCopied(t *testing.T) {
	nodes := three()
	nodes[0].(*stand).shown.Known = []uint64{1}
	if r, err := Gather(nodes, io.Discard, nothing); err != nil || !slices.Equal(r.Groups, []uint64{1, 2}) {
		t.Errorf("%v %v", r.Groups, err)
	}
}

// TestASourceShowsOneMoment: what is written behind it does not show, and nothing is written before the node is let go.
func TestASourceShowsOneMoment(t *testing.T) {
	s, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	set := func(value byte) {
		b := s.NewBatch()
		b.Set(keys.Meta("x"), append(binary.LittleEndian.AppendUint64(nil, 1), value))
		done := make(chan struct{})
		s.Commit(b, func() { close(done) })
		<-done
	}
	set('a')
	source := &Source{Node: 1, Store: s}
	if err := source.Hold("b", time.Hour); err != nil {
		t.Fatal(err)
	}
	written := make(chan struct{})
	go func() {
		set('b')
		close(written)
	}()
	if _, err := source.Take("b"); err != nil {
		t.Fatal(err)
	}
	if held, err := source.LetGo("b"); !held || err != nil {
		t.Error(held, err)
	}
	<-written
	blocks, err := source.Read("b", 0)
	if err != nil || !bytes.HasSuffix(blocks, []byte("a")) {
		t.Errorf("%q %v", blocks, err)
	}
	if blocks, err := source.Read("b", 0); len(blocks) > 0 || err != nil {
		t.Errorf("%q %v", blocks, err)
	}
	if err := errors.Join(source.Close(), s.Close()); err != nil {
		t.Error(err)
	}
	if _, err := source.Read("b", 0); !errors.Is(err, errOver) {
		t.Errorf("%v", err)
	}
}

// TestAMemberThatHasNothingYet is no copy of its group: the others, which have it, may all be away.
func TestAMemberThatHasNothingYet(t *testing.T) {
	s, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	source := &Source{
		Node: 4, Store: s, Status: func() []raftlog.Status { return []raftlog.Status{{Group: 1}} },
		Cluster: func() ([]uint64, []meta.KV, int64, error) { return []uint64{1}, nil, 0, nil },
	}
	if err := source.Hold("b", 0); err != nil {
		t.Fatal(err)
	}
	shown, err := source.Take("b")
	if err != nil {
		t.Fatal(err)
	}
	if from, err := choose(shown.Known, []Shown{shown}); err == nil {
		t.Errorf("the group is taken from %v", from)
	}
	if err := errors.Join(source.Close(), s.Close()); err != nil {
		t.Error(err)
	}
}

// FuzzRestoreTakesAnything: what is no backup is refused, whatever it says of itself.
func FuzzRestoreTakesAnything(f *testing.F) {
	var file bytes.Buffer
	if _, err := Gather(three(), &file, nothing); err != nil {
		f.Fatal(err)
	}
	f.Add(file.Bytes())
	f.Add(file.Bytes()[:file.Len()-3])
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := Verify(bytes.NewReader(data), nothing)
		if err == nil && r.Version != version {
			t.Errorf("taken for a backup: %q", data)
		}
	})
}

// TestADamagedCopyIsTakenOnlyIfOthersMayLackWhatWasConfirmed: the first node has it, with a log up to 100.
func TestADamagedCopyIsTakenOnlyIfOthersMayLackWhatWasConfirmed(t *testing.T) {
	all := []uint64{1, 2, 3}
	for name, c := range map[string]struct {
		others []Member
		want   int
	}{
		"another has as much":       {[]Member{{Index: 100, Voters: all}}, 1},
		"a majority is intact":      {[]Member{{Index: 98, Voters: all}, {Index: 99, Voters: all}}, 2},
		"one is behind, one away":   {[]Member{{Index: 99, Voters: all}}, 0},
		"the intact one is behind":  {[]Member{{Index: 99, Voters: all}, {Index: 100, Voters: all, Damaged: true}}, 0},
		"the members are not clear": {[]Member{{Index: 99, Voters: all[1:]}, {Index: 99, Voters: all[1:]}}, 0},
	} {
		shown := []Shown{{Node: 1, Groups: []Member{{Index: 100, Voters: all, Damaged: true}}}}
		for i, m := range c.others {
			shown = append(shown, Shown{Node: uint64(i + 2), Groups: []Member{m}})
		}
		if from, err := choose([]uint64{0}, shown); err != nil || from[0] != c.want {
			t.Errorf("%s: %v, %v", name, from, err)
		}
	}
}

// TestHalfOfTheVotersDoNotStandInForADamagedCopy: the fourth may be removed already, and the first two have then confirmed by themselves.
func TestHalfOfTheVotersDoNotStandInForADamagedCopy(t *testing.T) {
	copyOn := func(node, index uint64) Shown {
		return Shown{Node: node, Groups: []Member{{Index: index, Voters: []uint64{1, 2, 3, 4}, Damaged: node == 1}}}
	}
	shown := []Shown{copyOn(1, 100), copyOn(3, 98), copyOn(4, 98)}
	if from, err := choose([]uint64{0}, shown); err != nil || from[0] != 0 {
		t.Errorf("two of four are intact: %v, %v", from, err)
	}
	if from, err := choose([]uint64{0}, append(shown, copyOn(2, 99))); err != nil || from[0] != 3 {
		t.Errorf("three of four are intact: %v, %v", from, err)
	}
}

// TestTheMetadataAreTheNewestOfAllNodes: one that is cut off from etcd may lack a key that others seal with.
func TestTheMetadataAreTheNewestOfAllNodes(t *testing.T) {
	nodes, read := three(), false
	ahead := nodes[1].(*stand)
	ahead.shown.Revision = 1
	_, err := Gather(nodes, io.Discard, func(_ int64, group, groups int) {
		if group == groups { // which another node gives
			read = ahead.given[0]
		}
	})
	if err != nil || !read {
		t.Errorf("the newest were read: %v, %v", read, err)
	}
}
