package etcdmeta

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/warrenmq/warren/store/meta"
)

// TestAMemberAloneStartsAgain with a log that it compacts while it replays it. It is asked to lead at every moment of that.
func TestAMemberAloneStartsAgain(t *testing.T) {
	starts := 30
	if testing.Short() {
		starts = 6
	}
	const changes = 150 // etcd compacts after 100
	defer func(usual time.Duration) { hurryEvery = usual }(hurryEvery)
	hurryEvery = time.Nanosecond
	s := newServer(t)
	first := s.open(Options{})
	for i := range changes {
		first.commit(meta.Txn{Ops: []meta.Op{put(fmt.Sprint(i), "")}})
	}
	for range starts {
		s.stop()
		s.start()
	}
	if got := len(s.open(Options{}).all()); got != changes {
		t.Errorf("it has %d of %d pairs", got, changes)
	}
}

// TestAnOldCopySaysWhatToDo when a leader tells it of entries that it had, and has no more.
func TestAnOldCopySaysWhatToDo(t *testing.T) {
	o := EmbedOptions{Name: "n1", Dir: t.TempDir(), ClientURL: "http://127.0.0.1:1", PeerURL: "http://127.0.0.1:2"}
	config, err := o.config()
	if err != nil {
		t.Fatal(err)
	}
	member, err := raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 1, MaxInflightMsgs: 1, Storage: raft.NewMemoryStorage(), Logger: etcdserver.NewRaftLoggerZap(config.GetLogger()),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if said := fmt.Sprint(recover()); !strings.Contains(said, o.Dir+" is an old copy") || !strings.Contains(said, "forget_cluster_node n1") {
			t.Errorf("it says %s", said)
		}
	}()
	member.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1)), Commit: new(uint64(9))})
}

// TestWhatCannotBeOpenedIsNotTakenForMissing: the member refuses to start, and has everything once the error has passed.
func TestWhatCannotBeOpenedIsNotTakenForMissing(t *testing.T) {
	s := newServer(t)
	s.open(Options{}).commit(meta.Txn{Ops: []meta.Op{put("kept", "")}})
	s.stop()
	for _, part := range []string{"wal", "snap", "snap/db"} {
		path, aside := filepath.Join(s.options.Dir, "member", part), filepath.Join(t.TempDir(), "aside")
		if err := errors.Join(os.Rename(path, aside), os.Symlink(path, path)); err != nil { // an error that root gets too
			t.Fatal(err)
		}
		if _, err := Embed(t.Context(), s.options); !errors.Is(err, syscall.ELOOP) || !strings.Contains(err.Error(), path) {
			t.Fatalf("%s: %v", part, err)
		}
		if err := errors.Join(os.Remove(path), os.Rename(aside, path)); err != nil {
			t.Fatal(err)
		}
	}
	s.start()
	if got := len(s.open(Options{}).all()); got != 1 {
		t.Errorf("it has %d pairs", got)
	}
}

// TestAByteOrderMarkIsNamed: etcd would skip the block behind it, and say only that it finds none or does not trust another member.
func TestAByteOrderMarkIsNamed(t *testing.T) {
	const block = "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n"
	plain, marked := filepath.Join(t.TempDir(), "plain.pem"), filepath.Join(t.TempDir(), "marked.pem")
	if err := errors.Join(os.WriteFile(plain, []byte(block), 0o600), os.WriteFile(marked, []byte(block+"\uFEFF"+block), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, files := range []EmbedTLS{{marked, plain, plain, nil}, {plain, marked, plain, nil}, {plain, plain, marked, nil}} {
		o := EmbedOptions{Name: "n1", Dir: t.TempDir(), ClientURL: "https://127.0.0.1:1", PeerURL: "https://127.0.0.1:2", TLS: &files}
		if _, err := o.config(); err == nil || !strings.Contains(err.Error(), "marked.pem:3: the line begins with a byte order mark") {
			t.Errorf("%s, %s, %s: %v", files.CertFile, files.KeyFile, files.CAFile, err)
		}
	}
}

// TestASlowRequestIsLoggedInAShortLine: that of a vhost's deletion names all its keys.
func TestASlowRequestIsLoggedInAShortLine(t *testing.T) {
	var log strings.Builder
	request := bytes.NewBufferString("txn:<" + strings.Repeat("ü", 1<<20))
	zap.New(serverLog(zerolog.New(&log))).Warn("apply request took too long", zap.Stringer("request", request), zap.String("prefix", "short"))
	if line := log.String(); len(line) > 2*fieldMax || !strings.Contains(line, `"request":"txn:<ü`) || !strings.Contains(line, `ü..."`) || !strings.Contains(line, `"short"`) {
		t.Errorf("%d bytes: %.2000s", len(line), line)
	}
}

// TestABacklogIsNotLogged: a member that starts with one says so some 30,000 times a second.
func TestABacklogIsNotLogged(t *testing.T) {
	var log strings.Builder
	zap.New(serverLog(zerolog.New(&log))).Warn("failed to publish local member to cluster through raft", zap.Error(rpctypes.ErrTooManyRequests))
	if log.Len() > 0 {
		t.Error(log.String())
	}
}

// TestRepeatedWarningsDoNotFloodTheLog, nor hide others: while a member's address is silent, etcd warns ten times a second.
func TestRepeatedWarningsDoNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := zap.New(serverLog(zerolog.New(&log)))
		for range 900 {
			logger.Warn("dropped internal Raft message since sending buffer is full")
			synctest.Sleep(100 * time.Millisecond)
		}
		logger.Warn("slow fdatasync")
		if dropped := strings.Count(log.String(), "dropped"); dropped != 6 || !strings.Contains(log.String(), "slow fdatasync") {
			t.Errorf("in a minute and a half, %d lines on dropped messages, want 6, and one on the sync:\n%.2000s", dropped, log.String())
		}
	})
}

// TestAStopLogsNoError but a listener that fails does.
func TestAStopLogsNoError(t *testing.T) {
	var logged atomic.Int32
	s := &server{t: t, options: memberOptions(t, "one")}
	s.options.Logger = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, level zerolog.Level, _ string) {
		if level == zerolog.ErrorLevel {
			logged.Add(1)
		}
	}))
	s.start()
	s.stop()
	if n := logged.Load(); n != 0 {
		t.Fatalf("%d errors are logged", n)
	}
	zap.New(serverLog(s.options.Logger)).Error("setting up serving from embedded etcd failed.", zap.Error(syscall.EMFILE))
	if logged.Load() != 1 {
		t.Error("the failure is not logged")
	}
}

// TestAMemberThatStopsIsReported by the others, and its streams are not.
func TestAMemberThatStopsIsReported(t *testing.T) {
	absent := make(chan struct{})
	report := sync.OnceFunc(func() { close(absent) })
	var streams atomic.Int32
	members := threeMembers(t, zerolog.New(io.Discard).Level(zerolog.WarnLevel).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, text string) {
		if strings.HasPrefix(text, "peer became inactive") {
			report()
		} else if strings.Contains(text, "TCP streaming") {
			streams.Add(1)
		}
	})))
	members[0].stop()
	select {
	case <-absent:
	case <-time.After(time.Minute):
		t.Error("no warning says that the member is away")
	}
	if n := streams.Load(); n != 0 {
		t.Errorf("%d warnings are about streams", n)
	}
}

// TestAMemberTakesDiskSpaceInSmallSteps: a disk alarm does not stop it, and a step must fit beside the store's reserve.
func TestAMemberTakesDiskSpaceInSmallSteps(t *testing.T) {
	s := newServer(t)
	files, err := filepath.Glob(filepath.Join(s.options.logDir(), "*.wal"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	if info, err := os.Stat(files[0]); err != nil {
		t.Fatal(err)
	} else if info.Size() > 8<<20 {
		t.Errorf("a file of its log takes %d bytes", info.Size())
	}
}
