package etcdmeta

import (
	"errors"
	"testing"
)

// TestWhatOtherMembersRead decides whether member 1 is believed.
func TestWhatOtherMembersRead(t *testing.T) {
	has := func(member uint64, sum byte) reading { return reading{member: member, sum: [32]byte{sum}} }
	for name, c := range map[string]struct {
		answers           []reading
		differs, outvoted bool
	}{
		"one agrees":                 {answers: []reading{has(1, 'a'), {}, has(3, 'a')}},
		"another is damaged":         {answers: []reading{has(2, 'b'), has(3, 'a')}},
		"nobody else answers":        {answers: []reading{has(1, 'a'), {}, {}}},
		"one differs":                {answers: []reading{has(1, 'a'), has(2, 'b'), {}}, differs: true},
		"that one has two addresses": {answers: []reading{has(2, 'b'), has(2, 'b')}, differs: true},
		"all differ":                 {answers: []reading{has(2, 'b'), has(3, 'c')}, differs: true},
		"two agree against it":       {answers: []reading{has(2, 'b'), has(1, 'a'), has(3, 'b')}, differs: true, outvoted: true},
	} {
		answers := make(chan reading, len(c.answers))
		for _, r := range c.answers {
			answers <- r
		}
		err := compareReadings(has(1, 'a'), len(c.answers), answers)
		if errors.Is(err, ErrDiffers) != c.differs || errors.Is(err, ErrOutvoted) != c.outvoted || (err != nil) != c.differs {
			t.Errorf("%s: %v", name, err)
		}
	}
}
