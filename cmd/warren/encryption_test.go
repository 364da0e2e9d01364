package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/cmd/warren/internal/archive"
)

// newKey writes a master key of one octet that comes 32 times.
func newKey(t *testing.T, octets ...byte) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "key")
	text := ""
	for _, octet := range octets {
		text += base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{octet}, 32)) + "\n"
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Words that no file may have, and one that a clear vhost leaves there: so the search would find them.
const (
	secretBody, secretHeader, secretID = "TheBodyNobodyReads", "TheHeaderNobodyReads", "TheIDNobodyReads"
	clearBody                          = "ABodyThatIsClear"
)

// wordsIn searches every file below a directory.
func wordsIn(t *testing.T, dir string) (found map[string]string) {
	t.Helper()
	found = map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		for _, word := range []string{secretBody, secretHeader, secretID, clearBody} {
			if bytes.Contains(data, []byte(word)) {
				found[word] = path
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// wantSealed fails if a directory has a secret, or if nothing would be found there.
func wantSealed(t *testing.T, dir string) {
	t.Helper()
	found := wordsIn(t, dir)
	if found[clearBody] == "" {
		t.Errorf("not even what is clear is found in %s", dir)
	}
	delete(found, clearBody)
	for word, path := range found {
		t.Errorf("%s has %s", path, word)
	}
}

// secrets publishes to queues of all kinds, of which one lets its messages expire, and gives how many are in each.
func secrets(t *testing.T, ch *amqp.Channel, count int) (in map[string]int) {
	t.Helper()
	in = map[string]int{"plain": count, "quorum": count, "stream": count, "brief": 0, "dead": count}
	for name := range in {
		arguments := amqp.Table{}
		switch name {
		case "quorum", "stream":
			arguments["x-queue-type"] = name
		case "brief":
			arguments = amqp.Table{"x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
		}
		if _, err := ch.QueueDeclare(name, true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
		if name != "dead" {
			if err := ch.QueueBind(name, "", "amq.fanout", false, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range count {
		put(t, ch, "amq.fanout", "", amqp.Publishing{
			Body: fmt.Appendf(nil, "%s %d", secretBody, i), DeliveryMode: amqp.Persistent, MessageId: secretID, Headers: amqp.Table{"h": secretHeader},
		})
	}
	return in
}

// administer runs `warren ctl` for the broker of a directory.
func administer(t *testing.T, data string, args ...string) string {
	t.Helper()
	cmd := exec.Command(binary, append([]string{"ctl", "-q"}, args...)...)
	cmd.Env = append(os.Environ(), "WARREN_DATA_DIR="+data)
	said, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("ctl %q: %v: %s", args, err, said)
	}
	return string(said)
}

// in opens a channel in another vhost.
func (p *process) in(vhost string) *amqp.Channel {
	p.t.Helper()
	conn, err := amqp.Dial("amqp://guest:guest@" + p.addr + "/" + vhost)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		p.t.Fatal(err)
	}
	return ch
}

// sealedVHost makes an encrypted vhost that guest may use.
func sealedVHost(t *testing.T, data string) {
	t.Helper()
	administer(t, data, "add_vhost", "sealed", "--encrypted")
	administer(t, data, "set_permissions", "-p", "sealed", "guest", ".*", ".*", ".*")
}

// wantSecrets waits until the queues have what they should have, and takes it.
func wantSecrets(t *testing.T, ch *amqp.Channel, in map[string]int) {
	t.Helper()
	for name, count := range in {
		if name == "stream" {
			continue
		}
		var list []amqp.Delivery
		eventually(t, fmt.Sprintf("%s has %d messages", name, count), func() bool {
			list = append(list, all(t, ch, name)...)
			return len(list) >= count
		})
		for _, d := range list {
			if !strings.HasPrefix(string(d.Body), secretBody) || d.MessageId != secretID || d.Headers["h"] != secretHeader {
				t.Fatalf("%s has %+v", name, d)
			}
		}
	}
}

// TestAnEncryptedDirectorySaysNothing, nor does its backup. Whoever has the key reads everything.
func TestAnEncryptedDirectorySaysNothing(t *testing.T) {
	key, dir := newKey(t, 1), t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	sealedVHost(t, data)
	open := p.channel()
	if _, err := open.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, open, "q", clearBody)
	in := secrets(t, p.in("sealed"), 20)
	file := filepath.Join(dir, "backup")
	command(t, "backup", "--data-dir", data, file)
	p.stop()
	wantSealed(t, data)
	if lines, said, code := export(t, data); code == 0 || len(lines) != 1 || !strings.Contains(said, `vhost "sealed" is encrypted, and closed: there is no master key`) {
		t.Errorf("exported without the key: %d lines, exit code %d, said %s", len(lines), code, said)
	}
	if said, code := verify(t, data); code != 0 {
		t.Errorf("verified without the key: exit code %d, said %s", code, said)
	}
	t.Setenv("WARREN_ENCRYPTION_KEY_FILE", key)
	lines, said, code := export(t, data)
	if code != 0 || len(lines) != 1+4*20 {
		t.Errorf("exported with the key: %d lines, exit code %d, said %s", len(lines), code, said)
	}
	copied := filepath.Join(dir, "copy")
	command(t, "restore", file, copied)
	wantSealed(t, copied)
	wantSecrets(t, run(t, dir, "--data-dir", copied).in("sealed"), in)
}

// TestALostMasterKeyIsSaid to clients of the vhost and in the log; others serve, and with the key everything is there.
func TestALostMasterKeyIsSaid(t *testing.T) {
	key, dir := newKey(t, 1), t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	sealedVHost(t, data)
	in := secrets(t, p.in("sealed"), 3)
	p.stop()
	checks := func(sealed int) {
		for path, want := range map[string]int{"/health/checks/virtual-hosts": sealed, "/aliveness-test/sealed": sealed, "/aliveness-test/%2F": 200} {
			if status, body := p.ask(path); status != want {
				t.Errorf("%s: %d %s", path, status, body)
			}
		}
		if _, body := p.ask("/vhosts/sealed"); strings.Contains(body, `"running"`) != (sealed == 200) {
			t.Errorf("the vhost is shown as %s", body)
		}
	}
	for _, args := range [][]string{nil, {"--encryption-key-file", newKey(t, 2)}} {
		p = run(t, dir, append([]string{"--data-dir", data, "--management-listen", "127.0.0.1:0"}, args...)...)
		p.channel()
		if _, err := amqp.Dial("amqp://guest:guest@" + p.addr + "/sealed"); err == nil || !strings.Contains(err.Error(), "vhost 'sealed' is down") {
			t.Errorf("%v: the client is told %v", args, err)
		}
		eventually(t, "the log says why", func() bool { return strings.Contains(p.stdout.String(), `is encrypted`) })
		checks(503)
		p.stop()
	}
	p = run(t, dir, "--data-dir", data, "--management-listen", "127.0.0.1:0", "--encryption-key-command", "cat '"+newKey(t, 2, 1)+"'")
	checks(200)
	wantSecrets(t, p.in("sealed"), in)
}

// TestKeysAreRenewedWhileMessagesFlow: the master key by its file and SIGHUP, that of the vhost by a command. What is old can be read, and the old master key is not needed any more.
func TestKeysAreRenewedWhileMessagesFlow(t *testing.T) {
	key, dir := newKey(t, 1), t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	sealedVHost(t, data)
	ch := p.in("sealed")
	in := secrets(t, ch, 5)
	administer(t, data, "renew_vhost_key", "sealed")
	for name, count := range secrets(t, ch, 5) {
		in[name] += count
	}
	for _, keys := range [][]byte{{2, 1}, {2}} {
		text, err := os.ReadFile(newKey(t, keys...))
		if err == nil {
			err = os.WriteFile(key, text, 0o600)
		}
		if err == nil {
			err = p.cmd.Process.Signal(syscall.SIGHUP)
		}
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "the new key is taken over", func() bool { return strings.Contains(p.stdout.String(), "wrapped with the newest master key") })
	}
	publish(t, ch, "plain", secretBody)
	all(t, ch, "plain")
	in["plain"] = 0
	p.stop()
	wantSecrets(t, run(t, dir, "--data-dir", data, "--encryption-key-file", key).in("sealed"), in)
}

// TestWhereTheMasterKeyIsHasToBeClear before anything starts.
func TestWhereTheMasterKeyIsHasToBeClear(t *testing.T) {
	for says, args := range map[string][]string{
		"only one can say":         {"--encryption-key-file", newKey(t, 1), "--encryption-key-command", "true"},
		"32 random octets":         {"--encryption-key-command", "echo secret"},
		"no such file":             {"--encryption-key-file", "missing"},
		"exit status 3: locked":    {"--encryption-key-command", "echo locked >&2; exit 3"},
		"there is no master key":   {"--encryption-new-vhosts"},
		"should look like https":   {"--encryption-transit-url", "vault:8200"},
		"wants a token":            {"--encryption-transit-url", "http://127.0.0.1:1"},
		"cacertfile: open missing": {"--encryption-transit-url", "http://127.0.0.1:1", "--encryption-transit-token", "t", "--encryption-transit-cacertfile", "missing"},
	} {
		if said := refusal(t, append([]string{"--ephemeral", "--listen", "127.0.0.1:0"}, args...)...); !strings.Contains(said, says) {
			t.Errorf("%q: %s", args, said)
		}
	}
}

// forgetful is a master key that has lost what it is asked for first: the oldest key of a vhost.
type forgetful struct {
	sealing.Service
	asked bool
}

func (f *forgetful) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if !f.asked {
		f.asked = true
		return bytes.Repeat([]byte{9}, 32), nil
	}
	return f.Service.Unwrap(ctx, vhost, wrapped, by)
}

// readWithout counts the messages of a directory that can be read without the oldest key.
func readWithout(t *testing.T, data, key string) (readable, sealed int) {
	t.Helper()
	master, err := sealing.NewMaster(context.Background(), key, func(context.Context) ([]byte, error) { return os.ReadFile(key) })
	if err != nil {
		t.Fatal(err)
	}
	r, err := archive.Read(data, &forgetful{Service: master}, func(*jsonline.Message) error {
		readable++
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return readable, r.Missed
}

// TestOldMessagesAreSealedAnew in the background, while others come and go; the progress is shown, and the old key is of no use then.
func TestOldMessagesAreSealedAnew(t *testing.T) {
	key, dir := newKey(t, 1), t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	sealedVHost(t, data)
	in := secrets(t, p.in("sealed"), 50)
	administer(t, data, "renew_vhost_key", "sealed")
	p.stop()
	if readable, sealed := readWithout(t, data, key); readable != 0 || sealed != 4*50 {
		t.Errorf("without the old key %d messages can be read before they are sealed anew, and %d cannot", readable, sealed)
	}
	p = run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	over := make(chan struct{})
	var load sync.WaitGroup
	load.Go(func() {
		ch := p.in("sealed")
		for {
			select {
			case <-over:
				return
			default:
				publish(t, ch, "plain", secretBody)
				if _, ok, err := ch.Get("plain", true); !ok || err != nil {
					t.Error(ok, err)
					return
				}
			}
		}
	})
	status := ""
	within(t, clusterPatience, "everything is sealed anew", func() bool {
		status = administer(t, data, "vhost_key_status", "sealed")
		return strings.Contains(status, "\ttrue\t0\t")
	})
	close(over)
	load.Wait()
	p.stop()
	if readable, sealed := readWithout(t, data, key); readable != 4*50 || sealed > 0 {
		t.Errorf("without the old key %d messages can be read, and %d cannot: %s", readable, sealed, status)
	}
	p = run(t, dir, "--data-dir", data, "--encryption-key-file", key)
	wantSecrets(t, p.in("sealed"), map[string]int{"quorum": in["quorum"], "dead": in["dead"]})
}

func TestAClosedVHostIsNotNamedToOtherTenants(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	p := run(t, dir, "--data-dir", data, "--encryption-key-file", newKey(t, 1))
	sealedVHost(t, data)
	command(t, "ctl", "--data-dir", data, "clear_permissions", "-p", "sealed", "guest")
	p.stop()
	p = run(t, dir, "--data-dir", data, "--management-listen", "127.0.0.1:0")
	eventually(t, "the vhost is closed", func() bool { status, _ := p.ask("/health/checks/virtual-hosts"); return status == 503 })
	for tag, named := range map[string]bool{"management": false, "monitoring": true} {
		command(t, "ctl", "--data-dir", data, "set_user_tags", "guest", tag)
		if status, body := p.ask("/health/checks/virtual-hosts"); status != 503 || strings.Contains(body, "sealed") != named {
			t.Errorf("%s: %d %s", tag, status, body)
		}
	}
}
