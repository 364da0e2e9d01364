package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// complete is a message with all properties, and a header of each type.
func complete(i int) amqp.Publishing {
	return amqp.Publishing{
		ContentType: "text/plain", ContentEncoding: "identity", DeliveryMode: amqp.Persistent, Priority: uint8(i % 4), CorrelationId: fmt.Sprint("c", i),
		ReplyTo: "back", Expiration: "360000000", MessageId: fmt.Sprint("m", i), Timestamp: time.Unix(int64(1e9+i), 0), Type: "t", UserId: "guest", AppId: "a",
		Body: fmt.Appendf(nil, "body \xff %d", i), Headers: amqp.Table{
			"number": int32(i), "b": true, "i8": int8(-1), "u8": byte(200), "i16": int16(-300), "i64": int64(i), "f32": float32(1.5), "f64": 2.5,
			"s": "text", "bytes": []byte("\xff\x00"), "decimal": amqp.Decimal{Scale: 2, Value: 314}, "time": time.Unix(5, 0), "nothing": nil,
			"list": []any{"a", int16(2), amqp.Table{"x": int64(3)}}, "table": amqp.Table{"y": false},
		},
	}
}

// taken is what a consumer sees of a message that does not depend on its connection.
func taken(d *amqp.Delivery) amqp.Delivery {
	seen := *d
	seen.Acknowledger, seen.DeliveryTag, seen.ConsumerTag, seen.MessageCount = nil, 0, "", 0
	return seen
}

// all gives what a queue has, and leaves nothing.
func all(t *testing.T, ch *amqp.Channel, name string) (list []amqp.Delivery) {
	t.Helper()
	for {
		d, ok, err := ch.Get(name, true)
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return list
		}
		list = append(list, taken(&d))
	}
}

// readStream gives so many messages of a stream, from its beginning.
func readStream(t *testing.T, ch *amqp.Channel, name string, count int) (list []amqp.Delivery) {
	t.Helper()
	if err := ch.Qos(100, 0, false); err != nil {
		t.Fatal(err)
	}
	deliveries, err := ch.Consume(name, "reader", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	if err != nil {
		t.Fatal(err)
	}
	for range count {
		select {
		case d := <-deliveries:
			list = append(list, taken(&d))
		case <-time.After(patience):
			t.Fatalf("%s has %d messages", name, len(list))
		}
	}
	if err := ch.Cancel("reader", false); err != nil {
		t.Fatal(err)
	}
	return list
}

// put publishes a message and waits for its confirm.
func put(t *testing.T, ch *amqp.Channel, exchange, key string, m amqp.Publishing) {
	t.Helper()
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	c, err := ch.PublishWithDeferredConfirm(exchange, key, true, false, m)
	if err != nil || !c.Wait() {
		t.Fatalf("not confirmed: %v", err)
	}
}

// kinds are queues of all kinds, by their names, with their arguments.
var kinds = map[string]amqp.Table{
	"classic": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "letters"}, "quorum": {"x-queue-type": "quorum"}, "priorities": {"x-max-priority": int32(5)},
	"letters": nil, "stream": {"x-queue-type": "stream"}, "numbered": nil, "late": nil,
}

const eachHas = 30

// fillKinds makes queues of all kinds, with messages of which one is held by a consumer, one was settled, and one is a dead letter.
func fillKinds(t *testing.T, p *process) (holds *amqp.Channel) {
	t.Helper()
	ch := p.channel()
	for name, arguments := range kinds {
		if _, err := ch.QueueDeclare(name, true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
		if name == "letters" || name == "numbered" || name == "late" {
			continue
		}
		for i := range eachHas {
			put(t, ch, "", name, complete(i))
		}
	}
	for _, name := range []string{"classic", "quorum"} {
		for _, settle := range []func(amqp.Delivery) error{
			func(d amqp.Delivery) error { return d.Ack(false) }, func(d amqp.Delivery) error { return d.Reject(false) },
			func(amqp.Delivery) error { return nil },
		} {
			if d, ok, err := ch.Get(name, false); err != nil || !ok || settle(d) != nil {
				t.Fatal(ok, err)
			}
		}
	}
	eventually(t, "the dead letter arrives", func() bool {
		q, err := ch.QueueDeclarePassive("letters", true, false, false, false, nil)
		return err == nil && q.Messages == 1
	})
	if err := ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}); err != nil {
		t.Fatal(err)
	}
	if err := ch.QueueBind("late", "", "later", false, nil); err != nil {
		t.Fatal(err)
	}
	return ch
}

// producer is a connection of a producer that numbers its messages.
func producer(t *testing.T, p *process) func(numbers ...int64) {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@"+p.addr, amqp.Config{Properties: amqp.Table{"x-producer-id": "p"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return func(numbers ...int64) {
		for _, n := range numbers {
			put(t, ch, "", "numbered", amqp.Publishing{Headers: amqp.Table{"x-producer-seq": n}, Body: fmt.Append(nil, n)})
		}
	}
}

var clusterID = regexp.MustCompile(`rabbitmq-cluster-id-[^"]*`)

// TestARestoredBrokerEqualsTheOriginal: metadata, and queues of all kinds with what is in them, as the original had them when the backup was taken.
// It is another broker, and goes on.
func TestARestoredBrokerEqualsTheOriginal(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, "--data-dir", "data")
	holds := fillKinds(t, p)
	producer(t, p)(1, 2, 3)
	put(t, p.channel(), "later", "", amqp.Publishing{Headers: amqp.Table{"x-delay": int32(2000)}, Body: []byte("late")})
	file, copied := filepath.Join(dir, "backup"), filepath.Join(dir, "copy")
	if said := command(t, "backup", "--data-dir", filepath.Join(dir, "data"), file); !strings.Contains(said, "a backup of 1 node") {
		t.Error(said)
	}
	publish(t, p.channel(), "letters", "behind it")
	if err := holds.Close(); err != nil {
		t.Fatal(err)
	}
	if said := command(t, "backup", "verify", file); !strings.Contains(said, "is whole") {
		t.Error(said)
	}
	command(t, "restore", file, copied)
	r := run(t, dir, "--data-dir", copied)
	_, had := p.ask("/definitions")
	_, has := r.ask("/definitions")
	if had != has {
		t.Errorf("the definitions were\n%s\nand are\n%s", had, has)
	}
	_, had = p.ask("/global-parameters")
	_, has = r.ask("/global-parameters")
	if id := clusterID.FindString(has); id == "" || id == clusterID.FindString(had) {
		t.Errorf("both say that they are the same broker: %s", has)
	}
	producer(t, r)(2, 3, 4)
	one, two := p.dial(), r.dial()
	original, err := one.Channel()
	if err != nil {
		t.Fatal(err)
	}
	restored, err := two.Channel()
	if err != nil {
		t.Fatal(err)
	}
	compareKinds(t, original, restored)
	for _, ch := range []*amqp.Channel{original, restored} {
		eventually(t, "the delayed message comes", func() bool {
			d, ok, err := ch.Get("late", true)
			return err == nil && ok && string(d.Body) == "late"
		})
	}
	r.stop()
	run(t, dir, "--data-dir", copied).stop()
	if said := command(t, "store", "verify", copied); !strings.Contains(said, "8 queues") { // one is behind the exchange
		t.Error(said)
	}
}

// compareKinds takes everything out of both.
func compareKinds(t *testing.T, original, restored *amqp.Channel) {
	t.Helper()
	for name := range kinds {
		var had, has []amqp.Delivery
		switch name {
		case "late":
			continue
		case "stream":
			had, has = readStream(t, original, name, eachHas), readStream(t, restored, name, eachHas)
		default:
			had, has = all(t, original, name), all(t, restored, name)
		}
		switch name {
		case "letters": // one came later
			had = had[:len(had)-1]
		case "numbered": // the fourth was sent to the copy alone, and two again
			if len(has) != 4 || string(has[3].Body) != "4" {
				t.Errorf("%d numbered messages", len(has))
			}
			has = has[:3]
		case "classic", "quorum":
			if len(has) == 0 || !has[len(has)-1].Redelivered && !has[0].Redelivered {
				t.Errorf("%s: what a consumer had does not say so", name)
			}
			delete(had[0].Headers, "x-delivery-count") // its consumer has given it back; in the copy it was lost, which is not its fault
		}
		if len(had) == 0 || len(had) != len(has) {
			t.Errorf("%s had %d messages, and has %d", name, len(had), len(has))
			continue
		}
		for i := range had {
			if !reflect.DeepEqual(had[i], has[i]) {
				t.Errorf("%s, message %d: was\n%+v\nand is\n%+v", name, i, had[i], has[i])
				break
			}
		}
	}
}

// TestHalfABackupIsNone: one that ended too soon, or is damaged, is named, and nothing is made of it; nor is a directory used in which a restore did not end.
func TestHalfABackupIsNone(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, "--data-dir", "data")
	ch := p.channel()
	if _, err := ch.QueueDeclare("of all things", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "of all things", "first", "second", "third")
	file, copied := filepath.Join(dir, "backup"), filepath.Join(dir, "copy")
	data := filepath.Join(dir, "data")
	command(t, "backup", "--data-dir", data, file)
	if said := refusal(t, "backup", "--data-dir", data, file); !strings.Contains(said, "is there already") {
		t.Error(said)
	}
	if said := refusal(t, "backup", "--data-dir", data, filepath.Join(dir, "nowhere", "x")); !strings.Contains(said, "no such file") {
		t.Error(said)
	}
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	broken := filepath.Join(dir, "broken")
	spoilt := []byte(strings.Replace(string(whole), "second", "sEcond", 1))
	for _, c := range []struct {
		data []byte
		says string
	}{
		{whole[:len(whole)-1], "incomplete"}, {whole[:len(whole)/2], "incomplete"}, {nil, "incomplete"}, {[]byte(strings.Repeat("x", 100)), "no backup"},
		{spoilt, "of all things"}, {append(whole[:len(whole):len(whole)], 'x'), "more behind the end"},
	} {
		if err := os.WriteFile(broken, c.data, 0o600); err != nil {
			t.Fatal(err)
		}
		p := launch(t, dir, "backup", "verify", broken)
		if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, c.says) {
			t.Errorf("exit code %d, said %q, and not %q", code, said, c.says)
		}
		refusal(t, "restore", broken, copied)
		if _, err := os.Stat(copied); err == nil {
			t.Errorf("something was made of it: %q", c.says)
		}
	}
	if err := os.WriteFile(broken, spoilt, 0o600); err != nil {
		t.Fatal(err)
	}
	if r := launch(t, dir, "restore", "--partly", broken, copied); r.ends() != 1 || !strings.Contains(r.stderr.String(), "all else is there") {
		t.Errorf("%s%s", r.stdout.String(), r.stderr.String())
	}
	if err := os.WriteFile(filepath.Join(copied, "restore-unfinished"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if said := refusal(t, "--listen", "127.0.0.1:0", "--data-dir", copied); !strings.Contains(said, "did not end") {
		t.Error(said)
	}
	if said := refusal(t, "restore", file, copied); !strings.Contains(said, "not empty") {
		t.Error(said)
	}
	if err := os.RemoveAll(copied); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(copied, 0o700); err != nil { // as a package makes it
		t.Fatal(err)
	}
	command(t, "restore", file, copied)
	if got := drain(t, run(t, dir, "--data-dir", copied), "of all things"); len(got) != 3 {
		t.Errorf("%q", got)
	}
}

// TestABrokerThatDoesNotRunIsBackedUp from its directory, which stays as it is. One that is a node of a cluster is not: others may have more.
func TestABrokerThatDoesNotRunIsBackedUp(t *testing.T) {
	dir := t.TempDir()
	data, file, copied := filepath.Join(dir, "data"), filepath.Join(dir, "backup"), filepath.Join(dir, "copy")
	if said := refusal(t, "backup", "--data-dir", data, file); !strings.Contains(said, "no broker answers") {
		t.Error(said)
	}
	p := run(t, dir, "--data-dir", data)
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "a", "b")
	p.kill()
	command(t, "backup", "--data-dir", data, file)
	command(t, "restore", file, copied)
	for _, each := range []string{data, copied} {
		if got := drain(t, run(t, dir, "--data-dir", each), "q"); len(got) != 2 || got[0] != "a" {
			t.Errorf("%s has %q", each, got)
		}
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v %v", info.Mode(), err)
	}
	node := filepath.Join(dir, "node")
	if err := os.Mkdir(node, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(node, "node-id"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if said := refusal(t, "backup", "--data-dir", node, filepath.Join(dir, "other")); !strings.Contains(said, "a node of a cluster") {
		t.Error(said)
	}
}

// TestAnInterruptedRestoreLeavesNothing: there is no directory afterwards.
func TestAnInterruptedRestoreLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	data, file, copied := filepath.Join(dir, "data"), filepath.Join(dir, "whole"), filepath.Join(dir, "copy")
	run(t, dir, "--data-dir", data).stop()
	command(t, "backup", "--data-dir", data, file)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command(binary, "restore", "-", copied)
	var said strings.Builder
	c.Stdin, c.Stderr = r, &said
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill() }) // it may have ended
	if _, err := w.Write(whole[:len(whole)-1]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "something is restored", func() bool {
		_, err := os.Stat(filepath.Join(copied, "restore-unfinished"))
		return err == nil
	})
	if err := c.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(); err == nil || said.String() != "warren: interrupted: nothing was restored\n" {
		t.Errorf("%v: %s", err, said.String())
	}
	if _, err := os.Stat(copied); err == nil {
		t.Error("something is left of it")
	}
}
