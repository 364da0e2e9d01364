package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/group"
)

// sought is a search that names who made it.
type sought struct {
	Entry uint64 `json:"entry"`
}

func (sought) Knowing(entry uint64) sought { return sought{entry} }

// TestALeaderSearchesWhatItsFollowersCannot: whatever is wrong with a follower, there is an answer, and soon. Node 1 leads the group,
// and a client asks node 2 or 3.
func TestALeaderSearchesWhatItsFollowersCannot(t *testing.T) {
	for _, c := range []struct {
		name     string
		self     uint64   // who is asked by the client
		members  []uint64 // of the group
		follower func(ctx context.Context) (string, error)
		want     string
		asked    string
		most     time.Duration
	}{
		{"a follower searches", 2, []uint64{1, 3}, nil, "node 3", "entry:1 test-search:3", 0},
		{"it cannot read its copy", 2, []uint64{1, 3}, func(context.Context) (string, error) { return "", ErrNoAnswer }, "node 1", "entry:1 test-search:3 test-search:1", 0},
		{"it is frozen", 2, []uint64{1, 3}, func(ctx context.Context) (string, error) { <-ctx.Done(); return "", ctx.Err() }, "node 1", "entry:1 test-search:3 test-search:1", 4 * time.Second},
		{"no copy that is here can be read", 3, []uint64{1, 3}, nil, "node 1", "entry:1 test-search:1", 0},
		{"there is no follower", 2, []uint64{1}, nil, "node 1", "test-search:1", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var asked []string
				s := NewSelf(Broker{Logger: zerolog.Nop(), Nodes: &Cluster{
					Self:    c.self,
					Wanted:  func() map[uint64]GroupWish { return nil },
					Nodes:   func() []Node { return []Node{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3, Alive: true}} },
					Leader:  func(uint64) uint64 { return 1 },
					Members: func(uint64) []uint64 { return c.members },
					Ask: func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
						name, args, _ := strings.Cut(strings.TrimPrefix(string(question), `{"ask":"`), `"`)
						asked = append(asked, name+":"+string(rune('0'+node)))
						switch {
						case name == "entry":
							return []byte("7"), nil
						case node == 1:
							return []byte(`"node 1"`), nil
						case !strings.Contains(args, `{"entry":7}`):
							return nil, errors.New("a follower has to be told the newest entry")
						case c.follower != nil:
							said, err := c.follower(ctx)
							return []byte(said), err
						}
						return []byte(`"node 3"`), nil
					},
				}})
				ask := NewQuestion(s, "test-search", time.Minute, func(ctx context.Context, args sought) (string, error) {
					_, err := s.Follower(ctx, 5, args.Entry)
					return "node 3", err
				})
				s.Groups = func() []*group.Group { return nil }
				s.Copy = func(uint64) *group.Group { return nil }
				begun := time.Now()
				said, err := AtFollower(t.Context(), ask, 5, sought{})
				if err != nil || said != c.want {
					t.Errorf("%q, %v; want %s", said, err, c.want)
				}
				if want := strings.Fields(c.asked); !slices.Equal(asked, want) {
					t.Errorf("asked are %q, want %q", asked, want)
				}
				if took := time.Since(begun); took > c.most {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// TestTheLeaderIsFoundFromOutsideItsGroup: a node that is no member knows the leader only while it has a link to the group.
func TestTheLeaderIsFoundFromOutsideItsGroup(t *testing.T) {
	for _, members := range [][]uint64{{3}, {2, 3, 4}, {2, 4}} {
		var ordered []uint64
		s := NewSelf(Broker{Logger: zerolog.Nop(), Nodes: &Cluster{
			Self:   1,
			Wanted: func() map[uint64]GroupWish { return nil },
			Nodes: func() []Node {
				return []Node{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3, Alive: true}, {ID: 4}}
			},
			Leader:  func(uint64) uint64 { return 0 },
			Members: func(uint64) []uint64 { return members },
			Ask: func(_ context.Context, node uint64, question []byte) ([]byte, error) {
				if strings.Contains(string(question), "test-order") {
					ordered = append(ordered, node)
				}
				if node != 3 {
					return nil, ErrNoAnswer
				}
				return []byte("7"), nil
			},
		}})
		s.Groups = func() []*group.Group { return nil }
		ask := NewQuestion(s, "test-order", time.Minute, func(context.Context, int) (int, error) { return 0, ErrNoAnswer })
		var want []uint64
		if slices.Contains(members, 3) {
			want = []uint64{3}
		}
		if _, err := AtLeader(t.Context(), ask, 5, 0); (err == nil) != (want != nil) || !slices.Equal(ordered, want) {
			t.Errorf("members %v: the order went to %v, %v", members, ordered, err)
		}
	}
}

// TestAQuestionOutlastsAHandover: the old leader has resigned, then none is known, then the new one is not ready.
func TestAQuestionOutlastsAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaders := []uint64{2, 0, 3, 3}
		s := NewSelf(Broker{Logger: zerolog.Nop(), Nodes: &Cluster{
			Self:    1,
			Wanted:  func() map[uint64]GroupWish { return nil },
			Nodes:   func() []Node { return []Node{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3, Alive: true}} },
			Members: func(uint64) []uint64 { return []uint64{1, 2, 3} },
			Leader: func(uint64) (node uint64) {
				if len(leaders) > 0 {
					node, leaders = leaders[0], leaders[1:]
				}
				return node
			},
			Ask: func(context.Context, uint64, []byte) ([]byte, error) {
				if len(leaders) > 0 {
					return nil, ErrNoAnswer
				}
				return []byte("7"), nil
			},
		}})
		s.Groups = func() []*group.Group { return nil }
		if said, err := AtLeader(t.Context(), s.askEntry, 5, 5); said != 7 || err != nil {
			t.Errorf("%d, %v", said, err)
		}
		begun := time.Now()
		if _, err := AtLeader(t.Context(), s.askEntry, 5, 5); !errors.Is(err, ErrNotLed) || time.Since(begun) != handoverTime {
			t.Errorf("without a leader: %v after %v", err, time.Since(begun))
		}
		leaders = []uint64{2, 3}
		if _, err := AtLeaderOnce(t.Context(), s.askEntry, 5, 5); err == nil || errors.Is(err, ErrNotLed) {
			t.Errorf("a question that may have had an effect: %v", err)
		}
	})
}
