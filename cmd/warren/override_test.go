package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// TestLimitsChange while the broker runs: an alarm is raised and cleared, what cannot be is refused, and settings that were
// not named stay.
func TestLimitsChange(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0", "WARREN_HEARTBEAT=17")
	p := i.start()
	for _, c := range []struct{ tight, alarm, wide string }{
		{"set_vm_memory_high_watermark absolute 1", "memory", "set_vm_memory_high_watermark 0.9"},
		{"set_vm_memory_high_watermark 0", "memory", "set_vm_memory_high_watermark absolute 1TB"},
		{"set_vm_memory_high_watermark absolute 0", "memory", "set_vm_memory_high_watermark 0.9"},
		{"set_disk_free_limit mem_relative 1000000", "disk", "set_disk_free_limit 1MB"},
	} {
		i.must("rabbitmqctl " + c.tight)
		if out, code := i.exec("rabbitmq-diagnostics -q check_local_alarms"); code == 0 || !strings.Contains(strings.ToLower(out), c.alarm) {
			t.Errorf("right after %s: exit code %d: %s", c.tight, code, out)
		}
		i.must("rabbitmqctl " + c.wide)
		eventually(t, "there is none after "+c.wide, func() bool {
			_, code := i.exec("rabbitmq-diagnostics -q check_local_alarms")
			return code == 0
		})
	}
	for _, line := range []string{"set_disk_free_limit soon", "set_vm_memory_high_watermark relative 0.5", "set_vm_memory_high_watermark -1", "set_vm_memory_high_watermark 60", "set_vm_memory_high_watermark"} {
		if out, code := i.exec("rabbitmqctl " + line); code == 0 {
			t.Errorf("%s: %s", line, out)
		}
	}
	if out := i.must("rabbitmqctl -q environment"); !strings.Contains(out, "17") {
		t.Errorf("the heartbeat is gone: %s", out)
	}
	p.stop()
}

// TestLimitsChangeWhateverTheFilesSay: an operator needs these commands in an emergency. They neither fail for a file that is half
// written, nor put in force what somebody has saved there and not yet reloaded.
func TestLimitsChangeWhateverTheFilesSay(t *testing.T) {
	const settings, limit = "disk_free_limit.absolute = 3MB\nlisteners.ssl.1 = 127.0.0.1:0\n", "disk_free_limit.absolute"
	for file, broken := range map[string]string{
		"c.conf": "channel_max = none\n", "conf.d/later.conf": "heartbeat = 7\n", "cert.pem": "-----BEGIN CERT", "key": "half a key",
	} {
		t.Run(file, func(t *testing.T) {
			key := newKey(t, 1)
			dir := filepath.Dir(key)
			data := filepath.Join(dir, "data")
			selfSigned(t, dir)
			config := write(t, dir, "c.conf", settings+"ssl_options.certfile = cert.pem\nssl_options.keyfile = key.pem\n")
			p := run(t, dir, "--data-dir", data, "--config", config, "--encryption-key-file", key)
			administer(t, data, "set_disk_free_limit", "2MB")
			administer(t, data, "rotate_logs") // which keeps it
			administer(t, data, "set_log_level", "debug")
			write(t, dir, file, broken)
			administer(t, data, "set_vm_memory_high_watermark", "absolute", "1GB")
			refusedCtl(t, data, "the value is empty", "set_disk_free_limit", "")
			for key, want := range map[string]string{limit: "2MB", "vm_memory_high_watermark.absolute": "1GB", "heartbeat": "60"} {
				if got := inForce(t, data, key); got != want {
					t.Errorf("%s is %s, want %s", key, got, want)
				}
			}
			if administer(t, data, "activate_free_disk_space_monitoring"); inForce(t, data, limit) != "3MB" {
				t.Errorf("%s is not back at its configured value", limit)
			}
			probe, err := net.Dial("tcp", p.addr)
			if err != nil {
				t.Fatal(err)
			}
			_ = probe.Close()
			p.says("DBG connection closed") // the level of the log has stayed too
		})
	}
}
