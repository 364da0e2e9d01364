package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestANodeBesideOthers has its own directory and ports, unless somebody says them.
func TestANodeBesideOthers(t *testing.T) {
	base := t.TempDir()
	if err := os.MkdirAll(filepath.Join(base, "nodes", "hare"), 0o700); err != nil {
		t.Fatal(err)
	}
	for env, want := range map[string]string{
		"RABBITMQ_NODENAME=rabbit@a RABBITMQ_NODE_PORT=5673":                           " 127.0.0.1:15672",
		"RABBITMQ_NODENAME=hare RABBITMQ_NODE_PORT=5673":                               "/nodes/hare 127.0.0.1:15673",
		"RABBITMQ_NODENAME=hare@a RABBITMQ_NODE_PORT=5673 WARREN_MANAGEMENT_LISTEN=:1": "/nodes/hare :1",
		"RABBITMQ_NODENAME=hare":                                                       "/nodes/hare ",
		"RABBITMQ_NODENAME=hare RABBITMQ_MNESIA_DIR=" + base:                           " 127.0.0.1:15672",
	} {
		v, err := Load(Sources{Environ: strings.Fields("RABBITMQ_MNESIA_BASE=" + base + " " + env)})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimPrefix(v.Text("data_dir"), base) + " " + v.Text("management_listen"); got != want {
			t.Errorf("%s: %q", env, got)
		}
	}
}

func TestFrameMaxHasUnits(t *testing.T) {
	for text, want := range map[string]int64{"128KB": 131072, "1MB": 1 << 20, "8192": 8192, "0": 131072} {
		if got := load(t, Sources{Flags: map[string]string{"frame_max": text}}).Bytes("frame_max"); got != want {
			t.Errorf("%s is %d", text, got)
		}
	}
	for _, text := range []string{"4KB", "4GB"} {
		if _, err := Load(Sources{Flags: map[string]string{"frame_max": text}}); err == nil {
			t.Errorf("%s is taken", text)
		}
	}
}

func TestIncludedFilesAreFound(t *testing.T) {
	dir, other := filepath.Join(t.TempDir(), "[prod]"), filepath.Join(t.TempDir(), "far.conf")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	main := filepath.Join(dir, "rabbitmq.conf")
	for name, text := range map[string]string{
		main: "include near.*\ninclude " + other + "\ninclude none.conf\ninclude none/*.conf\n", filepath.Join(dir, "near.txt"): "heartbeat = 7", other: "max_connections = 8",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	v := load(t, Sources{Flags: map[string]string{"config": main}})
	if v.Number("heartbeat") != 7 || v.Number("max_connections") != 8 || len(v.Warnings) != 1 {
		t.Errorf("read %q, warned %q", v.Files, v.Warnings)
	}
}
