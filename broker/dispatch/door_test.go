package dispatch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
	"github.com/warrenmq/warren/store/scratch"
)

// world is groups that note what is handed in.
type world struct {
	mu      sync.Mutex
	batches map[uint64][]oplog.Batch
	away    map[uint64]bool
	full    map[uint64]bool
	refuses map[uint64]bool
	share   int // of each session; 0: its window
}

func newWorld() *world {
	return &world{batches: map[uint64][]oplog.Batch{}, away: map[uint64]bool{}, full: map[uint64]bool{}, refuses: map[uint64]bool{}}
}

var errAway, errFull = errors.New("the group is away"), errors.New("the group takes nothing")

func (w *world) Handle(group uint64) (Handle, error) {
	if w.away[group] {
		return nil, errAway
	}
	return handle{w, group}, nil
}

type handle struct {
	*world
	group uint64
}

// Share implements Handle.
func (h handle) Share() int { return cmp.Or(h.share, Window) }

// Propose implements Handle.
func (h handle) Propose(b oplog.Batch) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.full[h.group] {
		return errFull
	}
	if h.refuses[h.group] {
		return ErrRefused
	}
	h.batches[h.group] = append(h.batches[h.group], b)
	return nil
}

var me = queue.SessionKey{Node: 3, Session: 8}

// add adds commands of about so many bytes to a group's batch.
func add(t *testing.T, d *Door, group uint64, size int) {
	t.Helper()
	b, err := d.Backend(group)
	if err != nil {
		t.Fatal(err)
	}
	b.Do(&queue.Attach{Tag: string(make([]byte, min(size, 200))), Arguments: make([]byte, size)})
}

func TestBatchesAreNumberedByGroup(t *testing.T) {
	w := newWorld()
	d := NewDoor(me, w)
	for burst := range 3 {
		for _, group := range []uint64{1, 2, 1} {
			add(t, d, group, 10)
		}
		if burst == 1 {
			add(t, d, 3, 10)
		}
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Flush(); err != nil { // nothing is left
		t.Fatal(err)
	}
	if _, err := d.Backend(1); err != nil { // an open batch without commands is nothing either
		t.Fatal(err)
	}
	if err := d.Flush(); err != nil {
		t.Fatal(err)
	}
	for group, count := range map[uint64]int{1: 3, 2: 3, 3: 1} {
		if len(w.batches[group]) != count {
			t.Fatalf("group %d got %d batches", group, len(w.batches[group]))
		}
		for i, b := range w.batches[group] {
			if want := (oplog.Origin{Node: 3, Session: 8, Seq: uint64(i + 1)}); b.From != want || len(b.Data) == 0 {
				t.Errorf("group %d: %+v with %d octets, want %+v", group, b.From, len(b.Data), want)
			}
		}
	}
	visited := d.Visited()
	slices.Sort(visited)
	if !slices.Equal(visited, []uint64{1, 2, 3}) || d.Key() != me {
		t.Errorf("%v %v", visited, d.Key())
	}
}

// TestHandedInBatchesStayAsTheyWere: the memory of the next burst is another.
func TestHandedInBatchesStayAsTheyWere(t *testing.T) {
	w := newWorld()
	d := NewDoor(me, w)
	var copies [][]byte
	for i := range 50 {
		b, _ := d.Backend(1)
		b.Do(&queue.Attach{Consumer: uint32(i), Tag: fmt.Sprint("tag", i)})
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
		copies = append(copies, slices.Clone(w.batches[1][i].Data))
	}
	for i, b := range w.batches[1] {
		if !slices.Equal(b.Data, copies[i]) {
			t.Fatalf("batch %d has changed", i)
		}
	}
}

// local is groups whose logs are on this node: they copy what is borrowed, and give it back.
type local struct{ *world }

func (l local) Handle(uint64) (Handle, error) { return Unshared{Group: l}, nil }

func (l local) Propose(b oplog.Batch) error {
	if borrowed := b.Data; b.Borrowed {
		b.Data = slices.Clone(borrowed)
		clear(borrowed[:cap(borrowed)])
		scratch.Put(borrowed)
	}
	return handle{l.world, 1}.Propose(b)
}

// TestBatchesOfAllSizesStayAsTheyWere, whoever has their memory next. Only a log on this node is lent any: others keep batches.
func TestBatchesOfAllSizesStayAsTheyWere(t *testing.T) {
	for _, here := range []bool{true, false} {
		w := newWorld()
		groups := Groups(w)
		if here {
			groups = local{w}
		}
		d, random := NewDoor(me, groups), rand.New(rand.NewPCG(1, 1))
		var want [][]byte
		for i := range 100 {
			var same queue.Batch
			b, _ := d.Backend(1)
			for range 1 + random.IntN(3) {
				c := &queue.Attach{Consumer: uint32(i), Arguments: bytes.Repeat([]byte{byte(i + 1)}, 1<<random.IntN(22))}
				b.Do(c)
				same.Add(c)
			}
			if want = append(want, same.Bytes()); d.Flush() != nil {
				t.Fatal("not taken")
			}
		}
		lent := false
		for i, b := range w.batches[1] {
			if lent = lent || b.Borrowed; !bytes.Equal(b.Data, want[i]) {
				t.Fatalf("on this node %v: batch %d of %d bytes has changed", here, i, len(want[i]))
			}
		}
		if lent != here {
			t.Errorf("on this node %v: lent %v", here, lent)
		}
	}
}

func TestAGroupThatIsAwayIsSaid(t *testing.T) {
	w := newWorld()
	d := NewDoor(me, w)
	w.away[1] = true
	if _, err := d.Backend(1); !errors.Is(err, errAway) {
		t.Error(err)
	}
	w.full[2] = true
	add(t, d, 2, 10)
	add(t, d, 3, 10)
	if err := d.Flush(); !errors.Is(err, errFull) {
		t.Error(err)
	}
	if len(w.batches[3]) != 1 {
		t.Error("another group did not get its batch")
	}
	w.away[1] = false
	add(t, d, 1, 10)
	if err := d.Flush(); err != nil || len(w.batches[1]) != 1 {
		t.Error(err)
	}
}

// TestBehindComesWhenAllBeforeIsApplied.
func TestBehindComesWhenAllBeforeIsApplied(t *testing.T) {
	d := NewDoor(me, newWorld())
	said := ""
	say := func(what string) func() { return func() { said += what } }
	want := func(so string) {
		t.Helper()
		if said != so {
			t.Errorf("said %q, want %q", said, so)
		}
	}
	d.Behind(1, say("a")) // nothing is under way
	want("a")
	for i := range 4 {
		add(t, d, 1, 10)
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
		d.Behind(1, say(fmt.Sprint(i)))
	}
	d.Behind(2, say("b")) // another group
	add(t, d, 1, 10)
	d.Behind(1, say("c")) // what is not handed in does not count
	want("ab")
	d.Answered(1, 1)
	want("ab0")
	d.Answered(2, 9)
	d.Answered(1, 3)
	want("ab012")
	d.Answered(1, 4)
	want("ab0123c")
	d.Behind(1, say("d"))
	want("ab0123cd")
}

// TestTooMuchUnderWayMakesWait until enough is applied, in whatever order the groups answer, or until the door is closed.
func TestTooMuchUnderWayMakesWait(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	w := newWorld()
	d := NewDoor(me, w)
	if !d.Wait() {
		t.Fatal("waits for nothing")
	}
	d.Answered(77, 5) // of a group that nobody knows
	under, applied := map[uint64]int{}, map[uint64]int{}
	for round := range 300 {
		for range 1 + random.IntN(3) {
			add(t, d, 1+random.Uint64N(4), random.IntN(400<<10))
		}
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
		used := 0
		for group, batches := range w.batches {
			under[group] = len(batches)
			for _, b := range batches[applied[group]:] {
				used += len(b.Data)
			}
		}
		if used != d.used {
			t.Fatalf("round %d: %d octets under way, the door counts %d", round, used, d.used)
		}
		done := make(chan bool, 1)
		go func() { done <- d.Wait() }()
		for used > Window { // answers come from other goroutines
			select {
			case <-done:
				t.Fatalf("did not wait with %d octets under way", used)
			default:
			}
			group := 1 + random.Uint64N(4)
			if n := under[group] - applied[group]; n > 0 {
				upTo := applied[group] + 1 + random.IntN(n)
				for _, b := range w.batches[group][applied[group]:upTo] {
					used -= len(b.Data)
				}
				applied[group] = upTo
				d.Answered(group, uint64(upTo))
				d.Answered(group, uint64(upTo)) // twice is once
			}
		}
		if !<-done {
			t.Fatal("the door is closed")
		}
	}
	for range 20 {
		add(t, d, 1, 1<<20)
	}
	if err := d.Flush(); err != nil {
		t.Fatal(err)
	}
	done := make(chan bool, 1)
	go func() { done <- d.Wait() }()
	d.Close()
	if <-done || d.Wait() {
		t.Error("a closed door is open")
	}
}

func TestAnswersRaceWithBursts(t *testing.T) {
	w := newWorld()
	d := NewDoor(me, w)
	const bursts = 2000
	var all sync.WaitGroup
	for group := range uint64(3) {
		all.Go(func() {
			for seq := uint64(0); seq < bursts; {
				w.mu.Lock()
				n := uint64(len(w.batches[group]))
				w.mu.Unlock()
				if n > seq {
					seq = n
					d.Answered(group, seq)
				}
				d.Visited()
			}
		})
	}
	for range bursts {
		for group := range uint64(3) {
			add(t, d, group, 100<<10/3)
		}
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
		if !d.Wait() {
			t.Fatal("closed")
		}
	}
	all.Wait()
	if d.used != 0 {
		t.Errorf("%d octets are under way", d.used)
	}
}

// pooled is groups of this node, which count what all sessions have in flight.
type pooled struct {
	*world
	flight limits.Pool
}

func (p *pooled) Handle(group uint64) (Handle, error) {
	return Unshared{Group: handle{p.world, group}, Flight: &p.flight}, nil
}

// TestTheEndOfAWaitGivesTheRoomBack, and only once: bytes that stayed counted would slow all other sessions of the group for good.
func TestTheEndOfAWaitGivesTheRoomBack(t *testing.T) {
	for name, end := range map[string]func(d *Door){
		"answered": func(d *Door) { d.Answered(1, 1) },
		"let go":   func(d *Door) { d.LetGo(1) },
		"closed":   (*Door).Close,
		"all":      func(d *Door) { d.Close(); d.Close(); d.Answered(1, 1); d.LetGo(1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			const room = 1000
			groups := &pooled{world: newWorld()}
			groups.flight.Resize(room)
			d, waits := NewDoor(me, groups), true
			add(t, d, 1, room)
			if err := d.Flush(); err != nil {
				t.Fatal(err)
			}
			go func() { d.Wait(); waits = false }()
			if synctest.Wait(); !waits {
				t.Errorf("%s: the session does not wait for a full group", name)
			}
			end(d)
			if synctest.Wait(); waits || groups.flight.Left() != room {
				t.Errorf("%s: the session waits: %v; room: %d", name, waits, groups.flight.Left())
			}
		})
	}
}
