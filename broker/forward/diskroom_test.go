package forward

import "testing"

// TestLettersWaitForRoomOnTheDisk, and take only a part of it at a time.
func TestLettersWaitForRoomOnTheDisk(t *testing.T) {
	to := &narrow{share: loadMax, limit: letters * octets * 2}
	f, id := outboxOf(t, to)
	room := uint64(0)
	f.env.DiskRoom = func() uint64 { return room }
	if f.goOn(); len(to.arrived) > 0 {
		t.Fatalf("%d letters are sent without room", len(to.arrived))
	}
	room = 2 * diskShare * octets
	for f.goOn(); len(to.numbers) > 0; f.goOn() {
		if len(to.numbers) > 2 {
			t.Fatalf("%d letters are in flight", len(to.numbers))
		}
		to.confirm(f, id)
	}
	if len(to.arrived) != letters {
		t.Errorf("%d letters have arrived", len(to.arrived))
	}
}

// TestLettersTakeOnlyAPartOfTheRoomThatWasTold, however fast they are confirmed, until it is told again.
func TestLettersTakeOnlyAPartOfTheRoomThatWasTold(t *testing.T) {
	to := &narrow{share: loadMax, limit: letters * octets * 2}
	f, id := outboxOf(t, to)
	var room uint64
	f.env.DiskRoom = func() uint64 { return room }
	f.env.UseDisk = func(bytes uint64) { room -= min(room, bytes) }
	for told := 1; told <= 2; told++ {
		room = 3 * diskShare * octets
		for f.goOn(); len(to.numbers) > 0; f.goOn() {
			to.confirm(f, id)
		}
		if len(to.arrived) != 3*told {
			t.Fatalf("%d letters have arrived after %d notices", len(to.arrived), told)
		}
	}
}
