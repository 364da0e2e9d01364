package ctl

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestCommandsOfRabbitMQ are all known to the tool that has them there: they do it, or say what to do instead.
func TestCommandsOfRabbitMQ(t *testing.T) {
	text, err := os.ReadFile("testdata/rabbitmq-commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	tool, seen := "", 0
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "rabbitmq") {
			tool = strings.TrimSpace(line)
		}
		if !strings.HasPrefix(line, " ") {
			continue
		}
		for name := range strings.FieldsSeq(line) {
			seen++
			if find(tool, name) == nil && unsupportedCommands[name] == "" {
				t.Errorf("%s %s is not known", tool, name)
			}
		}
	}
	if seen < 200 {
		t.Errorf("only %d commands were looked for", seen)
	}
}

// TestEncryptedValues come back as they were, in the forms of both of RabbitMQ's files, and what RabbitMQ has encrypted is read.
func TestEncryptedValues(t *testing.T) {
	say := func(stdin string, args ...string) (string, int) {
		var out, complaints bytes.Buffer
		code := Run(Invocation{Tool: "rabbitmqctl", Args: append([]string{"-q"}, args...), Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &complaints, Getenv: func(string) string { return "" }})
		return strings.TrimSpace(out.String()) + complaints.String(), code
	}
	for _, c := range []struct{ make, read string }{{"encrypt_conf_value", "decrypt_conf_value"}, {"encode", "decode"}} {
		for _, options := range [][]string{nil, {"--cipher", "aes_256_cbc", "--hash", "sha512", "--iterations", "1000"}} {
			made, _ := say("", append([]string{c.make, "sécret", "pass"}, options...)...)
			for _, passphrase := range []string{"pass\n", "\ufeffpass\r\n", "\xff\xfep\x00a\x00s\x00s\x00"} {
				if back, _ := say(passphrase, append([]string{c.read, made}, options...)...); back != "sécret" {
					t.Errorf("%s %q with %q: %s became %s", c.make, options, passphrase, made, back)
				}
			}
			if said, code := say("", append([]string{c.read, made, "wrong"}, options...)...); code != exitUnavailable || !strings.Contains(said, "passphrase") {
				t.Errorf("%s with another passphrase: %d %s", c.read, code, said)
			}
		}
	}
	if back, _ := say("", "decrypt_conf_value", "encrypted:tpIRRJWQ1gQOklh0lwTbzFStBIuDaMEBJR6TeuCsgWR+IaH5peM3f92O4L91SEt4", "pass"); back != "secret" {
		t.Errorf("what RabbitMQ has encrypted: %s", back)
	}
	if said, code := say("", "encode", "x", "y", "--cipher", "rot13"); code != exitUsage || !strings.Contains(said, "aes_128_cbc") {
		t.Errorf("a cipher that there is not: %d %s", code, said)
	}
}

// TestAdminsSecondVersion: what only its second version has is done by the commands of the other tools.
func TestAdminsSecondVersion(t *testing.T) {
	for said, line := range v2Aliases {
		if name := strings.Fields(line)[0]; find(ownTool, name) == nil {
			t.Errorf("%s: there is no %s", said, name)
		}
	}
	f := newFake(t, map[string]string{
		"GET /api/definitions": `{"queues":[]}`, "GET /api/feature-flags": `[{"name":"khepri_db","state":"enabled","stability":"stable"}]`, "PUT /api/global-parameters/a": "204 ", "GET /api/overview": `{"node":"n"}`,
	})
	for _, c := range []struct{ args, says string }{
		{"definitions export", `{"queues":[]}`}, {"export definitions --stdout", `{"queues":[]}`}, {"feature_flags list", "| khepri_db | enabled | stable"},
		{"--format raw_json list feature_flags", `"name":"khepri_db"`}, {"global_parameters set --name a --value 1", ""},
	} {
		if stdout, stderr, code := f.run("rabbitmqadmin", strings.Fields(c.args)...); code != 0 || !strings.Contains(stdout, c.says) {
			t.Errorf("%s: exit code %d, %s%s", c.args, code, stdout, stderr)
		}
	}
}

// TestBannersHaveTheirArguments: none names an argument that may be missing, or a place that there is not.
func TestBannersHaveTheirArguments(t *testing.T) {
	for _, cmd := range commands {
		c := &call{cmd: cmd, args: slices.Repeat([]string{"%s"}, cmd.least), client: &client{nodeName: "n@h"}}
		if cmd.banner == nil {
			continue
		}
		if text := cmd.banner(c); text == "" || strings.ContainsAny(text, "{}") || strings.Contains(text, "%!") {
			t.Errorf("%s: %q", cmd.name, text)
		}
	}
}

// TestNoBannerWithoutItsNode: what would stand behind the name is not printed alone.
func TestNoBannerWithoutItsNode(t *testing.T) {
	if stdout, _, code := newFake(t, nil).run("rabbitmqctl", "set_disk_free_limit", "1GB"); stdout != "" || code == exitOK {
		t.Errorf("exit code %d, %q", code, stdout)
	}
}
