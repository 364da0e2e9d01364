package authority

import (
	"strings"
	"testing"
	"time"
)

// TestACertificateOfAWrongClock is not kept once the clock is right, though its renewal would be far ahead. A clock by which the authority
// itself does not hold replaces none.
func TestACertificateOfAWrongClock(t *testing.T) {
	const year = 365 * 24 * time.Hour
	now := time.Now()
	for name, test := range map[string]struct {
		wrong    time.Time
		replaces bool
	}{
		"a year ahead":         {now.Add(year), true},
		"beyond the authority": {now.Add(Life + year), false},
		"at 1970":              {time.Unix(0, 0), false},
	} {
		d := newDir(t)
		a, err := d.Create(now)
		if err != nil {
			t.Fatal(err)
		}
		for _, at := range []time.Time{now, test.wrong, now} {
			if made, err := d.Issue(a, here, at, NodeLife); at.Equal(test.wrong) && made != test.replaces {
				t.Errorf("%s: made %v, %v", name, made, err)
			}
		}
		if p, err := readPair(d.NodeFile()); err != nil {
			t.Error(err)
		} else if now.Before(p.Leaf.NotBefore) || now.After(p.Leaf.NotAfter) {
			t.Errorf("%s: it holds from %v to %v", name, p.Leaf.NotBefore, p.Leaf.NotAfter)
		}
	}
}

// TestASignerWithAWrongClockReplacesNoCertificate: an embedded etcd shows whatever is in the file.
func TestASignerWithAWrongClockReplacesNoCertificate(t *testing.T) {
	s, d := newSigner(t), newDir(t)
	if err := d.Join(t.Context(), s.token(t), s.address, here, s.time()); err != nil {
		t.Fatal(err)
	}
	identity, err := Open(d.Files())
	if err != nil {
		t.Fatal(err)
	}
	s.pass(8 * time.Hour)
	for what, err := range map[string]error{
		"renewing": d.Renew(t.Context(), identity, s.address),
		"joining":  newDir(t).Join(t.Context(), s.token(t), s.address, here, time.Now()),
	} {
		if err == nil || !strings.Contains(err.Error(), "check the clocks") {
			t.Errorf("%s: %v", what, err)
		}
	}
	if !d.Holds(s.authority.Fingerprint(), here, time.Now()) {
		t.Error("the valid certificate is gone")
	}
}

// TestATokenOfAClockThatWasAhead does not last longer by all that the clock is set back.
func TestATokenOfAClockThatWasAhead(t *testing.T) {
	s := newSigner(t)
	for ahead, admits := range map[time.Duration]bool{time.Minute: true, 365 * 24 * time.Hour: false} {
		s.pass(ahead)
		token := s.token(t)
		s.pass(-ahead)
		if err := newDir(t).Join(t.Context(), token, s.address, here, s.time()); (err == nil) != admits {
			t.Errorf("%v ahead: %v", ahead, err)
		}
	}
}

func TestWhatToDoAboutDates(t *testing.T) {
	s, d := newSigner(t), newDir(t)
	if err := d.Join(t.Context(), s.token(t), s.address, here, s.time()); err != nil {
		t.Fatal(err)
	}
	if err := d.CheckDates(s.time()); err != nil {
		t.Error(err)
	}
	for _, test := range []struct {
		dir   Dir
		later time.Duration
		says  string
	}{
		{d, 2 * NodeLife, "cluster join here"},
		{s.Dir, 2 * NodeLife, "cluster init here"},
		{d, 2 * Life, "A new CA"},
		{s.Dir, -Life, "A new CA"},
	} {
		if err := test.dir.CheckDates(s.time().Add(test.later)); err == nil || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// TestARenewalThatIsDueAtOnceFails, so that the node pauses before it asks again. The certificate is kept: it may outlast the old one.
func TestARenewalThatIsDueAtOnceFails(t *testing.T) {
	s, d := newSigner(t), newDir(t)
	if err := d.Join(t.Context(), s.token(t), s.address, here, s.time()); err != nil {
		t.Fatal(err)
	}
	identity, err := Open(d.Files())
	if err != nil {
		t.Fatal(err)
	}
	old := identity.Certificate().Leaf
	s.pass(-70 * 24 * time.Hour)
	if err := d.Renew(t.Context(), identity, s.address); err == nil || !strings.Contains(err.Error(), "due for renewal already") {
		t.Error(err)
	}
	if identity.Certificate().Leaf.Equal(old) {
		t.Error("the new certificate is not kept")
	}
}
