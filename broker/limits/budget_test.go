package limits

import (
	"math"
	"runtime"
	"testing"
)

// later waits for bytes on another goroutine, which stands in the queue by the time that later is done.
func (b *Budget) later(bytes int64, stop <-chan struct{}) <-chan bool {
	got := make(chan bool, 1)
	before := b.waits()
	go func() { got <- b.Wait(bytes, stop) }()
	for b.waits() == before {
		runtime.Gosched()
	}
	return got
}

func (b *Budget) waits() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting)
}

// TestABudgetServesInOrder: who wants little does not go ahead of who wants much and came first, and who has gone takes nothing along.
func TestABudgetServesInOrder(t *testing.T) {
	var b Budget
	b.Resize(100)
	if !b.Try(60) || b.Try(50) {
		t.Fatal("100 bytes are not 100 bytes")
	}
	gone := make(chan struct{})
	much, never, little := b.later(70, nil), b.later(90, gone), b.later(20, nil)
	if b.Try(10) || !b.Wanted() {
		t.Error("somebody went ahead of those who wait")
	}
	b.Return(60)
	if !<-much || len(never) > 0 || len(little) > 0 {
		t.Error("70 bytes are free, and who wanted them first has them alone")
	}
	close(gone)
	if <-never || !<-little {
		t.Error("who has gone stands in the way")
	}
	if b.Return(90); b.Wanted() || b.taken != 0 {
		t.Errorf("%d bytes are taken by nobody", b.taken)
	}
}

// TestABudgetThatIsTooSmall does not stop everything: what does not fit is served alone. Without a size there is no bound.
func TestABudgetThatIsTooSmall(t *testing.T) {
	var b Budget
	if !b.Try(math.MaxInt32) {
		t.Error("there is a bound that nobody has set")
	}
	b.Return(math.MaxInt32)
	b.Resize(10)
	if !b.Try(1000) || b.Try(1) {
		t.Error("what is larger than the budget has to be served, and alone")
	}
	waits := b.later(10, nil)
	if b.Resize(2000); !<-waits {
		t.Error("who waits is not served when there is more")
	}
}

// TestOverdrawing is for those who cannot wait, and has an end too.
func TestOverdrawing(t *testing.T) {
	var b Budget
	b.Resize(100)
	if !b.Try(100) || !b.Overdraw(30) || !b.Overdraw(20) || b.Overdraw(1) {
		t.Error("half of the budget may be overdrawn, and no more")
	}
}

// TestAPoolLeavesSomethingForTheNext, however many take as much as they may.
func TestAPoolLeavesSomethingForTheNext(t *testing.T) {
	const size = 1 << 20
	var p Pool
	p.Resize(size)
	for users := 1; users <= 100; users++ {
		share := p.Left() / 2
		if share < size>>7 && users < 7 {
			t.Errorf("user %d finds %d bytes", users, share)
		}
		p.Add(share)
	}
	if p.Left() <= 0 {
		t.Error("nothing is left")
	}
	if (&Pool{}).Left() != math.MaxInt || (*Pool)(nil).Left() != math.MaxInt {
		t.Error("there is a bound that nobody has set")
	}
}

// TestPartsOfTheMemory: what ordinary applications do fits into an ordinary machine, and a limit that is set to see publishers blocked
// refuses nothing.
func TestPartsOfTheMemory(t *testing.T) {
	const machine = 2 << 30 * 6 / 10
	if got := LargestMessage(machine, 16<<20); got != 16<<20 {
		t.Errorf("a message may have %d bytes", got)
	}
	if got := LargestMessage(512<<20, 128<<20); got != 32<<20 {
		t.Errorf("of 512 MiB a message may have %d bytes", got)
	}
	if channels, connections := Channels(machine), Connections(machine); channels < 30*2047 || connections < 4000 {
		t.Errorf("%d channels, %d connections", channels, connections)
	}
	for _, none := range []uint64{0, 1, budgetLeast - 1} {
		if LargestMessage(none, 7) != 7 || Channels(none) != 0 || Connections(none) != 0 {
			t.Errorf("%d bytes are shared out", none)
		}
	}
}
