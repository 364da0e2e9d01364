package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/stats"
)

// TestNodesAskEachOther by bytes that are carried by hand: what each says is there, what one does not say is missing, and it is
// not asked again for a while.
func TestNodesAskEachOther(t *testing.T) {
	var echo *Question[int, []int] // of node 1
	servers, hangs, asked := map[uint64]*Self{}, map[uint64]bool{}, map[uint64]*atomic.Int32{1: {}, 2: {}, 3: {}, 4: {}}
	for id := uint64(1); id <= 4; id++ {
		servers[id] = NewSelf(Broker{Logger: zerolog.Nop(), Nodes: &Cluster{
			Self:   id,
			Wanted: func() map[uint64]GroupWish { return nil },
			Nodes: func() []Node {
				return []Node{{ID: 1, Name: "a", Alive: true}, {ID: 2, Name: "b", Alive: true}, {ID: 3, Name: "c", Alive: true}, {ID: 4, Name: "d"}}
			},
			Ask: func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
				if asked[node].Add(1); hangs[node] {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				said, ok := servers[node].Answer(ctx, question)
				if !ok {
					return nil, ErrNoAnswer
				}
				return said, nil
			},
		}})
		one := NewQuestion(servers[id], "test-echo", 0, func(_ context.Context, n int) ([]int, error) {
			if n < 0 {
				return nil, ErrNoAnswer
			}
			return []int{int(id), n}, nil
		})
		if id == 1 {
			echo = one
		}
	}
	s, ctx := servers[1], context.Background()
	said, err := echo.Of(ctx, 2, 7)
	if fmt.Sprint(said, err) != "[2 7] <nil>" {
		t.Errorf("node 2 says %v, %v", said, err)
	}
	if _, err := echo.Of(ctx, 2, -1); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("who cannot answer: %v", err)
	}
	if said, ok := servers[2].Answer(ctx, []byte(`{"ask":"nonsense"}`)); ok {
		t.Errorf("nonsense is answered with %s", said)
	}
	hangs[3] = true
	soon, cancel := context.WithCancel(ctx)
	cancel()
	if all := fmt.Sprint(echo.Each(soon, map[uint64]int{3: 1})); all != "map[]" || s.peers.inBackoff(3, time.Now()) {
		t.Errorf("a node that hangs says %s", all)
	}
	hangs[3] = false
	asked[3].Store(0)
	s.peers.startBackoff(3, time.Now())
	if all := fmt.Sprint(echo.Each(ctx, map[uint64]int{2: 1, 3: 1})); all != "map[2:[2 1]]" || asked[3].Load() != 0 {
		t.Errorf("after it has not answered: %s, asked %d times", all, asked[3].Load())
	}
	s.peers.until = nil
	if all := fmt.Sprint(s.Others(), echo.Each(ctx, map[uint64]int{2: 1, 3: 1})); all != "[2 3] map[2:[2 1] 3:[3 1]]" {
		t.Errorf("once it answers: %s", all)
	}
}

// TestSumsOfNodes: numbers are added, samples by their time, lists joined, and texts stay.
func TestSumsOfNodes(t *testing.T) {
	own := Sum(api.Object{
		"name": "own", "messages": 3, "rates": api.Object{"rate": api.Float(1.5), "samples": []stats.Sample{{Value: 5, Time: 20}, {Value: 1, Time: 10}}},
	}, api.Object{
		"name": "other", "messages": 4, "more": 1, "rates": api.Object{"rate": api.Float(2), "samples": []any{
			api.Object{"sample": 2, "timestamp": 30}, api.Object{"sample": json.Number("7"), "timestamp": json.Number("20")},
		}},
	})
	said, err := json.Marshal(own)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"messages":7,"more":1,"name":"own","rates":{"rate":3.5,"samples":[{"sample":7,"timestamp":30},{"sample":12,"timestamp":20}]}}`
	if string(said) != want {
		t.Errorf("%s\nwant %s", said, want)
	}
}

// TestASumCopiesNothing: the overview makes one for each vhost of its user.
func TestASumCopiesNothing(t *testing.T) {
	total, one := api.Object{"details": api.Object{"count": 1}}, api.Object{"details": api.Object{"count": 1}}
	if n := testing.AllocsPerRun(10, func() { total = Sum(total, one) }); n > 1 {
		t.Errorf("%v allocations for one number", n)
	}
}
