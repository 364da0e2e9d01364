package nodes

import (
	"net"
	"os"
	"path/filepath"
	"testing"
)

func TestWhereANodeListens(t *testing.T) {
	for node, want := range map[string][2]string{
		"rabbit@one": {"rabbit@one", "one:9"}, "rabbit@one:7": {"rabbit@one", "one:7"}, "one": {"", "one:9"}, "[::1]:7": {"", "[::1]:7"},
		"rabbit@::1": {"rabbit@::1", "[::1]:9"}, "rabbit@[::1]": {"rabbit@::1", "[::1]:9"}, "rabbit@[::1]:7": {"rabbit@::1", "[::1]:7"},
	} {
		if name, address := Address(node, "two:9"); [2]string{name, address} != want {
			t.Errorf("%s is %q at %s", node, name, address)
		}
	}
	if _, address := Address("rabbit@one", ""); address != "one:25672" {
		t.Errorf("without a port of one's own: %s", address)
	}
}

func TestWhoIsMeantByAName(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for names, want := range map[[2]string]bool{
		{"hare@" + host, "hare"}: true, {"hare", "hare@" + host}: true, {"hare@localhost", "hare@" + host}: true, {"hare@far", "hare@far"}: true,
		{"hare", "hare@far"}: false, {"hare@far", "hare@" + host}: false, {"hare", "har"}: false, {"", "hare"}: false,
	} {
		if Called(names[0], names[1]) != want {
			t.Errorf("%q: not %v", names, want)
		}
	}
}

// TestOnlyOneNodeThatRunsIsFound: a name that two have is never guessed at, and one that was killed is in nobody's way.
func TestOnlyOneNodeThatRunsIsFound(t *testing.T) {
	list := List(t.TempDir())
	run := func(address string) (kill func() error) {
		socket := filepath.Join(t.TempDir(), "s")
		l, err := net.Listen("unix", socket)
		if err == nil {
			t.Cleanup(func() { l.Close() })
			_, err = list.Enter(Node{Name: "hare", Socket: socket, Address: address})
		}
		if err != nil {
			t.Fatal(err)
		}
		return l.Close
	}
	kill := run("one:1")
	run("one:2")
	if n, err := list.Find("hare", ""); err == nil {
		t.Errorf("of two, %v is taken", n)
	}
	if n, err := list.Find("hare", "one:1"); err != nil || n == nil || n.Address != "one:1" {
		t.Errorf("by its address: %v, %v", n, err)
	}
	if n, err := list.Find("hare", "far:1"); err != nil || n != nil {
		t.Errorf("for a namesake elsewhere: %v, %v", n, err)
	}
	kill()
	if n, err := list.Find("hare", ""); err != nil || n == nil || n.Address != "one:2" {
		t.Errorf("the one that is left: %v, %v", n, err)
	}
}
