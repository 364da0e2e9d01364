package detour

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errAway is what a way says that leads nowhere.
var errAway = errors.New("no route to host")

// world is an etcd with a direct way, and one through each of two nodes. Its clock is moved by hand.
type world struct {
	*Ways
	now   time.Duration
	state map[uint64]string // of each way: "" answers, "away" refuses, "mute" takes and says nothing
	taken []uint64          // the ways by which somebody was connected
}

func newWorld() *world {
	w := &world{state: map[uint64]string{}}
	w.Ways = &Ways{Now: func() time.Duration { return w.now }, Logger: zerolog.Nop(), Direct: func(ctx context.Context, address string) (net.Conn, error) {
		return w.Through(ctx, 0, address)
	}}
	w.Help(w)
	return w
}

func (w *world) Reachable() []uint64 { return []uint64{2, 3} }

func (w *world) Through(_ context.Context, node uint64, _ string) (net.Conn, error) {
	if w.state[node] == "away" && node != 0 {
		return nil, status.Error(codes.Unavailable, errAway.Error())
	}
	if w.state[node] == "away" {
		return nil, errAway
	}
	w.taken = append(w.taken, node)
	client, server := net.Pipe()
	mute := w.state[node] == "mute"
	go func() {
		defer server.Close()
		for data := make([]byte, 1); ; {
			if _, err := server.Read(data); err != nil {
				return
			}
			if !mute {
				if _, err := server.Write(data); err != nil {
					return
				}
			}
		}
	}()
	return client, nil
}

// connect gives a connection, and by which way it came.
func (w *world) connect(t *testing.T) (conn net.Conn, node uint64) {
	t.Helper()
	conn, err := w.Dial(t.Context(), "etcd:2379")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn, w.taken[len(w.taken)-1]
}

// ask asks something, and tells whether there was an answer: whoever has none closes what is silent.
func (w *world) ask(t *testing.T, conn net.Conn, answers bool) {
	t.Helper()
	w.now += time.Second
	asked := w.now
	if _, err := conn.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if answers {
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	w.now += time.Second
	w.Silent(asked)
	if _, err := conn.Write([]byte{1}); answers != (err == nil) {
		t.Errorf("an answer: %v, and then the connection says %v", answers, err)
	}
}

// TestWhatIsRefusedGoesThroughAnother, and directly again once that is possible.
func TestWhatIsRefusedGoesThroughAnother(t *testing.T) {
	w := newWorld()
	w.state[0], w.state[2] = "away", "away"
	if _, node := w.connect(t); node != 3 {
		t.Errorf("connected through %d", node)
	}
	w.state[0] = ""
	if _, node := w.connect(t); node != 0 {
		t.Errorf("connected through %d though the direct way is back", node)
	}
	w.state[0], w.state[3] = "away", "away"
	_, err := w.Dial(t.Context(), "etcd:2379")
	if _, answered := status.FromError(err); answered || !errors.Is(err, errAway) {
		t.Errorf("without any way: %v; it passes for an answer of etcd: %t", err, answered)
	}
}

// TestWhatIsSilentIsAvoided for a while; a connection that answers, or that nothing was asked on, stays.
func TestWhatIsSilentIsAvoided(t *testing.T) {
	w := newWorld()
	quiet, _ := w.connect(t)
	conn, node := w.connect(t)
	if node != 0 {
		t.Errorf("connected through %d at first", node)
	}
	w.ask(t, conn, true)
	w.state[0], w.state[2] = "mute", "mute"
	mute, _ := w.connect(t)
	w.ask(t, mute, false)
	mute, node = w.connect(t)
	if node != 2 {
		t.Errorf("connected through %d, and the direct way is silent", node)
	}
	w.ask(t, mute, false)
	if _, node = w.connect(t); node != 3 {
		t.Errorf("connected through %d, and only 3 is not silent", node)
	}
	w.state[0], w.now = "", w.now+avoidTime
	w.ask(t, quiet, true)
	if _, node = w.connect(t); node != 0 {
		t.Errorf("connected through %d a while later", node)
	}
}

// TestADetourThatIsHungUpOnIsAvoided: another node leads to its own etcd, whose certificate may not have the name that was asked for.
func TestADetourThatIsHungUpOnIsAvoided(t *testing.T) {
	w := newWorld()
	w.state[0] = "mute" // for a moment
	conn, _ := w.connect(t)
	w.ask(t, conn, false)
	for _, want := range []uint64{2, 3, 0, 0} {
		conn, node := w.connect(t)
		if conn.Close(); node != want {
			t.Errorf("connected through %d, not %d", node, want)
		}
	}
}
