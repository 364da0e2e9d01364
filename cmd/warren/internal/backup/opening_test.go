package backup

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// opening is a node that alone holds group 3, and opens it at a given time.
type opening struct {
	*stand
	at time.Time
}

func (o opening) Take() (Shown, error) {
	shown := o.shown
	shown.Known = []uint64{1, 2, 3}
	if !time.Now().Before(o.at) {
		shown.Groups = append(shown.Groups, Member{Group: 3, Voters: []uint64{shown.Node}})
	}
	return shown, nil
}

// TestANewGroupIsWaitedFor, but not for ever, and not if a node is down.
func TestANewGroupIsWaitedFor(t *testing.T) {
	for _, c := range []struct {
		after            time.Duration
		allAlive, copied bool
	}{{time.Second, true, true}, {time.Minute, true, false}, {time.Second, false, false}} {
		synctest.Test(t, func(t *testing.T) {
			nodes := three()
			nodes[0].(*stand).shown.AllAlive = c.allAlive
			nodes[1] = opening{nodes[1].(*stand), time.Now().Add(c.after)}
			r, err := Gather(nodes, io.Discard, nothing)
			if (len(r.Groups) == 3) != c.copied || err != nil && !strings.Contains(err.Error(), "warren doctor") {
				t.Errorf("%+v: groups %v, %v", c, r.Groups, err)
			}
		})
	}
}
