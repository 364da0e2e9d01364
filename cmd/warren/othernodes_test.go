package main

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// nowhere stands for a node's number where a tool runs beside no node.
const nowhere = 8

// TestNodesOnOneMachineAreFoundByName: the tool has no cookie, and knows nothing but their names.
func TestNodesOnOneMachineAreFoundByName(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	r := startRunbook(t, 2)
	t.Setenv("RABBITMQ_ERLANG_COOKIE", "")
	r.keep(0, "q")
	r.expect(0, "-n n2 status", 0, "Node name: n2\n")
	r.expect(0, "-n n3 add_vhost lost", 69, "no node of that name")
	r.must(0, "-n n2 stop_app", "check_running")
	r.expect(0, "-n n2 list_queues", 64, "start_app")
	r.must(nowhere, "-n n2 reset", "-n n2@localhost join_cluster n1@localhost", "-n n2 start_app", "-n n2 await_startup")
	r.has(1, "q")
	resets := filepath.Join(r.dir, "n2", "reset-*")
	before, _ := filepath.Glob(resets)
	r.must(nowhere, "-n n2 join_cluster n1@localhost")
	if after, _ := filepath.Glob(resets); len(after) != len(before) {
		t.Errorf("a member that joins again is reset: %q", after)
	}

	t.Setenv("RABBITMQ_NODENAME", "n2")
	if said := command(t, "ctl", "status"); !strings.Contains(said, "Node name: n2\n") {
		t.Errorf("with RABBITMQ_NODENAME: %s", said)
	}
	r.must(0, "-n n2 shutdown")
	if code := r.nodes[1].ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// TestNodesOnOtherMachinesAreReachedByTheCookie, whether they run, are stopped or were reset, and are of one's cluster or not.
func TestNodesOnOtherMachinesAreReachedByTheCookie(t *testing.T) {
	r := startRunbook(t, 2)
	r.keep(0, "q")
	far := "-n n2@" + r.address(1) + " "
	r.expect(0, far+"--erlang-cookie X"+runbookCookie+" stop_app", 69, "another cookie")
	r.expect(0, far+"--erlang-cookie secret stop_app", 69, "can be guessed")
	r.expect(0, "-n n3@"+r.address(1)+" stop_app", 69, "is called n2")
	r.must(nowhere, far+"check_running", far+"stop_app")
	r.expect(0, far+"--erlang-cookie X"+runbookCookie+" force_reset", 69, "another cookie")
	r.must(nowhere, far+"reset", far+"join_cluster "+r.address(0), far+"start_app")
	r.has(1, "q")
	noBackupByCookie(t, r.address(1))

	t.Setenv("RABBITMQ_ERLANG_COOKIE", "")
	r.expect(0, "-n n2 stop_app", 69, "on the node itself")
	r.must(0, "-n n2 check_running", "-n n2 --erlang-cookie "+runbookCookie+" stop_app", far+"--erlang-cookie "+runbookCookie+" stop")
	if code := r.nodes[1].ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// noBackupByCookie demands that a node writes no files where somebody on another machine says.
func noBackupByCookie(t *testing.T, address string) {
	conn, err := authority.Cookie(runbookCookie).Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r, _ := http.NewRequest(http.MethodPost, "http://node/control/backup", strings.NewReader(`{"to":"`+filepath.Join(t.TempDir(), "copy")+`"}`))
	if err := r.Write(conn); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if said, _ := io.ReadAll(answer.Body); !strings.Contains(string(said), "on the node itself") {
		t.Errorf("a backup: %s %s", answer.Status, said)
	}
}

// TestADetachedNodeIsFoundByItsDefaultName: the shell gets its prompt back, and its tools need not know where the data are.
func TestADetachedNodeIsFoundByItsDefaultName(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	if slices.ContainsFunc(configure.InstalledSockets(), fileExists) {
		t.Skip("the tools would find the broker that is installed on this machine")
	}
	pidFile := filepath.Join(i.dir, "pid")
	t.Cleanup(func() {
		text, _ := os.ReadFile(pidFile) // it is gone if the process has ended
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	i.must("rabbitmq-server -detached --pid-file", pidFile)
	i.env = slices.DeleteFunc(i.env, func(v string) bool { return strings.HasPrefix(v, "RABBITMQ_MNESIA_BASE=") })
	i.must("rabbitmqctl -n rabbit await_startup --timeout 30")
	i.must("rabbitmqctl stop", pidFile)
}

// TestACommandGoesOnlyToTheNodeThatIsMeant, not to another one that the tool would find by itself.
func TestACommandGoesOnlyToTheNodeThatIsMeant(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("XDG_STATE_HOME", dir)
	run(t, dir, "--node-name", "here")
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	tool := func(args ...string) int {
		return control("warren ctl", append(args, "-q"), settings.Sources{Environ: os.Environ()})
	}

	t.Setenv("RABBITMQ_NODENAME", "gone")
	if code := tool("delete_vhost", "/"); code != 69 {
		t.Errorf("with the name of a node that does not run: exit code %d", code)
	}
	t.Setenv("RABBITMQ_NODENAME", "here")
	if code := tool("list_queues", "-p", "/"); code != 0 {
		t.Errorf("with the name of a node that is not in the user's list: exit code %d", code)
	}

	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("WARREN_URL was asked for %s", r.URL) }))
	defer other.Close()
	t.Setenv("WARREN_URL", other.URL)
	if code := control("rabbitmqadmin", []string{"--data-dir", "warren-data", "list", "vhosts"}, settings.Sources{}); code != 0 {
		t.Errorf("rabbitmqadmin with --data-dir: exit code %d", code)
	}
	if code := tool("--data-dir", "warren-data", "delete_vhost", "/"); code != 0 {
		t.Errorf("with --data-dir: exit code %d", code)
	}
}

// TestToolsReachABrokerInADeepDirectory, such as a build server's workspace. The path of a socket may have only about 100 bytes.
func TestToolsReachABrokerInADeepDirectory(t *testing.T) {
	deep, temp := filepath.Join(t.TempDir(), strings.Repeat("deep", 30)), t.TempDir()
	must(t, os.Mkdir(deep, 0o700))
	data := filepath.Join(deep, "data")
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	for _, c := range []struct{ dataDir, temp string }{{data, temp}, {"data", temp}, {data, deep}} {
		t.Setenv("TMPDIR", c.temp)
		p := run(t, deep, "--data-dir", c.dataDir, "--node-name", "deep", "--metrics-listen", "")
		command(t, "ctl", "--data-dir", data, "ping")
		command(t, "ctl", "-n", "deep", "ping")
		copied := filepath.Join(data, "..", "copy")
		command(t, "store", "backup", "--data-dir", data, copied)
		p.stop()
		if said := refusal(t, "store", "backup", "--data-dir", data, copied+"2"); !strings.Contains(said, "dial unix "+data) {
			t.Errorf("the error does not name the socket: %s", said)
		}
		left, err := filepath.Glob(filepath.Join(c.temp, "warren*"))
		if must(t, err); len(left) > 0 || fileExists(filepath.Join(data, "control.sock")) {
			t.Errorf("the socket is left, or %q", left)
		}
		must(t, os.RemoveAll(copied))
	}
}
