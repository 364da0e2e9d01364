package management

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/store/meta"
)

// etcd is metadata that other nodes have too.
type etcd struct {
	meta.Store
	away, othersSilent atomic.Bool
	before             func(meta.Txn) error // may delay or refuse a transaction
}

// Commit implements meta.Store.
func (e *etcd) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if e.away.Load() {
		return 0, meta.ErrUnavailable
	}
	if e.before != nil {
		if err := e.before(t); err != nil {
			return 0, err
		}
	}
	return e.Store.Commit(ctx, t, durable)
}

// Newest implements topology.Others.
func (*etcd) Newest(context.Context) error { return nil }

// Spread implements topology.Others.
func (e *etcd) Spread(context.Context, int64, bool) error {
	if e.othersSilent.Load() {
		return errors.New("too many nodes do not answer")
	}
	return nil
}

// TestAnImportSkipsOnlyWhatIsThereForSure: not what other nodes may lack, nor what a deletion without an answer may still remove.
func TestAnImportSkipsOnlyWhatIsThereForSure(t *testing.T) {
	for kind, file := range map[string]string{"queues": `{"queues":[{"name":"a"}]}`, "exchanges": `{"exchanges":[{"name":"a","type":"fanout"}]}`} {
		t.Run(kind, func(t *testing.T) {
			w := newWorld(t)
			w.Editor.Others = w.etcd
			importing := func(status int, while string) {
				if got := w.as("guest", "POST", "/definitions/%2F", file); got.status != status {
					t.Errorf("%s: %d %s", while, got.status, got.body)
				}
			}
			w.etcd.othersSilent.Store(true)
			importing(503, "other nodes are silent")
			importing(503, "they still are")
			w.etcd.othersSilent.Store(false)
			w.etcd.away.Store(true)
			importing(204, "it is there, and etcd is away")
			w.do(503, "DELETE", "/"+kind+"/%2F/a", "")
			importing(503, "its deletion has no answer")
			w.etcd.away.Store(false)
			importing(204, "etcd is back")
		})
	}
}

// tenantsFile is a file with 300 users, vhosts and permissions. Two of each have the same name.
func tenantsFile() string {
	of := func(kind, format string) string {
		return list(kind, 300, func(i int) string { return fmt.Sprintf(format, min(i, 298), i) })
	}
	return "{" + of("users", `{"name":"u%d","tags":"t%d"}`) + "," + of("vhosts", `{"name":"v%d","description":"d%d"}`) + "," +
		of("permissions", `{"user":"u%d","vhost":"v%[1]d","configure":"","write":"","read":"r%d"}`) + "}"
}

// importTenants returns the answer to an import, and what exists afterwards. Unless commit is nil, the broker is a node of a cluster.
func importTenants(t *testing.T, file string, commit func(meta.Txn) error) (answer, state string) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		if commit != nil {
			w.Editor.Shared, w.Editor.Others = true, w.etcd
			w.etcd.before = func(txn meta.Txn) error { synctest.Wait(); return commit(txn) } // etcd is slower than all else
		}
		answer = w.as("guest", "POST", "/definitions", file).body
		state = fmt.Sprint(w.get("/users?columns=name,tags"), w.get("/vhosts"), w.get("/permissions"))
	})
	return answer, state
}

func TestImportedTenantsShareTransactions(t *testing.T) {
	commits := 0
	if answer, _ := importTenants(t, tenantsFile(), func(meta.Txn) error { commits++; return nil }); answer != "" || commits > 120 {
		t.Errorf("1200 changes took %d transactions: %s", commits, answer)
	}
}

func TestTheLastTenantOfANameWinsThoughBatchesFail(t *testing.T) {
	_, want := importTenants(t, tenantsFile(), nil)
	answer, got := importTenants(t, tenantsFile(), func(txn meta.Txn) error {
		if len(txn.Guards) > 2 {
			return meta.ErrConflict
		}
		return nil
	})
	if got != want {
		t.Errorf("a cluster answers %q and has\n%s\nand a broker\n%s", answer, got, want)
	}
}

func TestAClusterImportsNoTenantBehindARefusedOne(t *testing.T) {
	for good, bad := range map[string]string{
		`"t20"`: `7`, `"t21"`: `"","limits":{"no":1}`, `"d20"`: `"","default_queue_type":"no"`, `"d21"`: `"","limits":{"no":1}`,
		`"r20"`: `"("`, `"user":"u21"`: `"user":"no"`,
	} {
		file := strings.Replace(tenantsFile(), good, bad, 1)
		refusal, want := importTenants(t, file, nil)
		if answer, got := importTenants(t, file, func(meta.Txn) error { return nil }); answer == "" || answer != refusal || got != want {
			t.Errorf("%s for %s: a cluster answers %s and a broker %s; they have the same: %v", bad, good, answer, refusal, got == want)
		}
	}
}
