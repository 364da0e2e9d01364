//go:build linux

package main

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/limits"
)

// mountDisk mounts a file system with these options of tmpfs for the length of the test, or skips it.
func mountDisk(t *testing.T, dir, options string) {
	t.Helper()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Skipf("a file system cannot be mounted here: %v", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// TestAFullDisk: before the disk is full, publishers are told and held back; consumers and acknowledgements go on; once
// there is room, publishing goes on by itself within 5 seconds.
func TestAFullDisk(t *testing.T) {
	dir := t.TempDir()
	const size = 256 << 20
	mountDisk(t, dir, "size=256m")
	t.Setenv("WARREN_DISK_FREE_LIMIT_ABSOLUTE", "128MB")
	p := run(t, t.TempDir(), "--data-dir", filepath.Join(dir, "data"))
	t.Cleanup(p.kill)
	conn := p.dial()
	blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 10))
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "before")
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, size*5/8), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := ch.PublishWithDeferredConfirm("", "q", true, false, amqp.Publishing{Body: []byte("meanwhile"), DeliveryMode: amqp.Persistent})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "publishers are told", func() bool {
		if !c.Acked() { // it came before the alarm, or is held back
			select {
			case b := <-blocked:
				return b.Active && b.Reason == "low on disk"
			default:
				return false
			}
		}
		c, err = ch.PublishWithDeferredConfirm("", "q", true, false, amqp.Publishing{Body: []byte("meanwhile"), DeliveryMode: amqp.Persistent})
		return err != nil
	})
	if got := drain(t, p, "q"); len(got) == 0 || got[0] != "before" {
		t.Errorf("consumers get %q", got)
	}
	if c.Acked() {
		t.Error("a message was taken")
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	room := time.Now()
	if !c.Wait() {
		t.Error("the message that was held back is not confirmed")
	}
	t.Logf("publishing goes on %v after there is room again", time.Since(room))
	if b := <-blocked; b.Active {
		t.Errorf("then it is told %+v", b)
	}
	publish(t, ch, "q", "afterwards")
	if got := drain(t, p, "q"); len(got) != 2 || got[0] != "meanwhile" || got[1] != "afterwards" {
		t.Errorf("there is %q", got)
	}
	p.stop()
}

// noise is bytes that take as much room on a disk as there are.
func noise(size int) []byte {
	octets := make([]byte, size)
	_, _ = rand.Read(octets) // it always can
	return octets
}

// TestTheAlarmComesBeforeTheEnd, however small the disk is, and however fast it fills up: the broker holds publishers back and goes on.
func TestTheAlarmComesBeforeTheEnd(t *testing.T) {
	sizes := []string{"100m", "200m"}
	if testing.Short() {
		sizes = sizes[:1]
	}
	for _, size := range sizes {
		t.Run(size, func(t *testing.T) {
			dir := t.TempDir()
			mountDisk(t, dir, "size="+size)
			p := run(t, t.TempDir(), "--data-dir", filepath.Join(dir, "data"))
			defer p.kill() // before the connections, which it holds back
			for range 4 {
				ch := p.channel()
				if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
					t.Fatal(err)
				}
				go flood(ch, "q", amqp.Publishing{Body: noise(50_000), DeliveryMode: amqp.Persistent})
			}
			eventually(t, "the alarm is raised", func() bool {
				if said := p.stderr.String(); said != "" {
					t.Fatalf("the broker has ended: %s%s", p.stdout.String(), said)
				}
				return strings.Contains(p.stdout.String(), "alarm raised")
			})
			ch := p.channel()
			got, err := ch.Consume("q", "", true, false, false, false, nil)
			if err != nil {
				t.Fatal(err)
			}
			for range 100 {
				if _, ok := <-got; !ok {
					t.Fatal("consumers do not go on: ", p.stderr.String())
				}
			}
		})
	}
}

// TestSnapshotsDoNotFillTheDisk, though the queues' state is larger than their messages and than the store's reserve. The broker stops and
// starts during the alarm, also after something else has taken the room that was left for them, and purges end the alarm.
func TestSnapshotsDoNotFillTheDisk(t *testing.T) {
	if testing.Short() || len(buildFlags) > 0 {
		t.Skip("it takes tens of millions of messages, and too long with the race detector")
	}
	dir := t.TempDir()
	mountDisk(t, dir, "size=400m")
	args := []string{"--data-dir", filepath.Join(dir, "data")}
	p := run(t, t.TempDir(), args...)
	p.growStateUntilBlocked()
	p.stop()
	free, _, err := limits.DiskSpace(dir)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "other"), make([]byte, free-min(free, 40<<20)), 0o600))
	run(t, t.TempDir(), args...).stop()
	p = run(t, t.TempDir(), args...)
	defer p.kill()
	eventually(t, "the alarm is raised", p.blocksPublishers)
	ch := p.channel()
	for i := range subscribers {
		if n, err := ch.QueuePurge(subscriber(i), false); err != nil || n == 0 {
			t.Fatalf("%d messages: %v; the broker said %s", n, err, p.stderr.String())
		}
	}
	eventually(t, "the alarm ends", func() bool { return !p.blocksPublishers() })
}

// TestADiskThatIsReallyFull ends the broker with one line; with room again, it starts, and has all that was confirmed.
func TestADiskThatIsReallyFull(t *testing.T) {
	dir := t.TempDir()
	mountDisk(t, dir, "size=48m")
	t.Setenv("WARREN_DISK_FREE_LIMIT_ABSOLUTE", "0")
	data := filepath.Join(dir, "data")
	p := run(t, t.TempDir(), "--data-dir", data)
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	confirmed := 0
	body := noise(100_000)
	for {
		c, err := ch.PublishWithDeferredConfirm("", "q", true, false, amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent})
		if err != nil || !c.Wait() {
			break
		}
		confirmed++
	}
	if code, said := p.ends(), p.stderr.String(); code != 1 || strings.Count(said, "\n") != 1 || !strings.Contains(said, "no space left on device") {
		t.Errorf("exit code %d: %s", code, said)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, "size=256m"); err != nil {
		t.Fatal(err)
	}
	p = run(t, t.TempDir(), "--data-dir", data)
	if got := drain(t, p, "q"); len(got) < confirmed || confirmed == 0 {
		t.Errorf("%d messages of %d", len(got), confirmed)
	}
	p.stop()
}

// TestAllWarningsGoByTheLimitInForce, which is what the broker needs for itself if disk_free_limit is less.
func TestAllWarningsGoByTheLimitInForce(t *testing.T) {
	dir := t.TempDir()
	mountDisk(t, dir, "size=256m")
	const inForce = 20 << 20 // five write buffers of 4 MiB
	data := filepath.Join(dir, "data")
	p := run(t, t.TempDir(), "--data-dir", data, "--disk-free-limit-absolute", "1MB", "--metrics-listen", "127.0.0.1:0")
	if got := metric(t, "warren_disk_alarm_limit_bytes", p); got != inForce {
		t.Errorf("the metric says %d, want %d", got, inForce)
	}
	if got := metric(t, "disk_space_available_limit_bytes", p); got != 1e6 {
		t.Errorf("RabbitMQ's metric says %d, want the setting", got)
	}
	free, _, err := limits.DiskSpace(dir)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "other"), make([]byte, free-inForce-inForce/8), 0o600))
	if _, said := p.ask("/warren/doctor"); !strings.Contains(said, "is near an alarm: disk") {
		t.Errorf("the doctor says %s", said)
	}
	for _, args := range [][]string{{"store", "backup"}, {"backup"}} {
		if said := refusal(t, append(args, "--data-dir", data, filepath.Join(dir, "backup"))...); !strings.Contains(said, "have to stay so") {
			t.Errorf("%q: %s", args, said)
		}
	}
}
