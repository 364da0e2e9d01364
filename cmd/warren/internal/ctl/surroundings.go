package ctl

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/redact"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/store/pemfile"
)

// Commands that inspect a node's environment, for troubleshooting.
var surroundingCommands = []*command{
	{name: "resolve_hostname", group: healthGroup, args: "<hostname> [--address-family <ipv4 | ipv6>]", least: 1, most: 1, help: "Resolves a hostname to a set of addresses",
		tools: "!" + diagnostics, offline: true, run: resolveHostname},
	{name: "discover_peers", group: healthGroup, help: "Lists the nodes of the cluster", tools: "!" + diagnostics, banner: bannerOf("Discovering peers nodes ..."),
		run: func(c *call) (output, error) {
			var nodes []nodeOf
			err := c.client.get(api("nodes"), &nodes)
			names := each(nodes, func(n nodeOf) string { return n.Name })
			return output{text: strings.Join(names, "\n"), value: names}, err
		}},
	{name: "list_network_interfaces", group: healthGroup, help: "Lists the network interfaces of this machine", tools: "!" + diagnostics, offline: true,
		run: networkInterfaces},
	{name: "cipher_suites", group: healthGroup, args: "[--format <openssl | go>] [--all]", help: "Lists the cipher suites that TLS connections may have; with --all the weak ones too",
		tools: "!" + diagnostics, offline: true, banner: bannerOf("Listing available cipher suites in OpenSSL format"), run: cipherSuites},
	{name: "certificates", group: configGroup, help: "Displays the certificates that the listeners show", tools: "!" + diagnostics,
		banner: bannerOf("Certificates of node {node} ..."), run: ownCertificates},
	{name: "os_env", group: configGroup, help: "Lists the environment variables of the broker that concern it", tools: "!" + diagnostics,
		banner: bannerOf("Listing RabbitMQ-specific environment variables defined on node {node}..."), run: brokerEnvironment},
	{name: "metadata_store_status", group: clusterGroup, help: "Displays who holds the metadata", tools: "!" + diagnostics + " " + queues,
		banner: bannerOf("Status of metadata store on node {node} ..."), run: metadataStore},
	{name: "autocomplete", group: "Help", args: "<prefix>", most: 1, help: "Provides command name autocomplete variants",
		tools: strings.Join([]string{diagnostics, plugins, queues}, " "), offline: true, run: autocomplete},
	{name: "check_if_any_deprecated_features_are_used", group: healthGroup, help: "Checks that no deprecated feature is in use", tools: diagnostics,
		banner: bannerOf("Checking if any deprecated features are used ..."),
		run: func(c *call) (output, error) {
			type feature struct{ Name string }
			var used []feature
			if err := c.client.get(api("deprecated-features", "used"), &used); err != nil {
				return output{}, err
			}
			if len(used) == 0 {
				return result("Cluster reported no deprecated features in use", nil), nil
			}
			names := each(used, func(one feature) string { return one.Name })
			return output{}, failedCheck("Cluster reported deprecated features in use: "+strings.Join(names, ", "), nil)
		}},
}

func resolveHostname(c *call) (output, error) {
	all, err := net.LookupIP(c.args[0]) //nolint:noctx // the resolver has limits of its own
	if err != nil {
		return output{}, fail(exitUnavailable, "%v", err)
	}
	var found []string
	for _, address := range all {
		if family := c.more["address-family"]; family == "" || (family == "ipv4") == (address.To4() != nil) {
			found = append(found, address.String())
		}
	}
	if len(found) == 0 {
		return output{}, fail(exitUnavailable, "%s has no such address", c.args[0])
	}
	return result(strings.Join(found, "\n"), object{"hostname": c.args[0], "addresses": found}), nil
}

func networkInterfaces(*call) (output, error) {
	all, err := net.Interfaces()
	if err != nil {
		return output{}, fail(exitUnavailable, "%v", err)
	}
	var text strings.Builder
	value := object{}
	for _, one := range all {
		addresses, err := one.Addrs()
		if err != nil {
			return output{}, fail(exitUnavailable, "%s: %v", one.Name, err)
		}
		list := []string{}
		fmt.Fprintf(&text, "Interface %s\n\nhwaddr: %s\n", one.Name, one.HardwareAddr)
		for _, a := range addresses {
			list = append(list, a.String())
			fmt.Fprintf(&text, "addr: %s\n", a)
		}
		flags := strings.ReplaceAll(one.Flags.String(), "|", ", ")
		fmt.Fprintf(&text, "flags: %s\n\n", flags)
		value[one.Name] = object{"hwaddr": one.HardwareAddr.String(), "addr": list, "flags": flags}
	}
	return result(text.String(), object{"interfaces": value}), nil
}

func cipherSuites(c *call) (output, error) {
	suites := tls.CipherSuites()
	if c.has("all") {
		suites = append(suites, tls.InsecureCipherSuites()...)
	}
	names := each(suites, func(suite *tls.CipherSuite) string { return suite.Name })
	if c.more["format"] != "go" {
		names = each(names, OpenSSLName)
	}
	return output{text: strings.Join(names, "\n"), value: names}, nil
}

// OpenSSLName returns OpenSSL's name for a cipher suite, which most configuration files use. TLS 1.3 suites have the same name everywhere.
func OpenSSLName(name string) string {
	if !strings.Contains(name, "_WITH_") {
		return name
	}
	return strings.NewReplacer("TLS_", "", "_WITH_", "-", "AES_128", "AES128", "AES_256", "AES256", "_CBC", "", "POLY1305_SHA256", "POLY1305", "_", "-").Replace(name)
}

// ownCertificates reads the certificate files named in the settings.
func ownCertificates(c *call) (output, error) {
	if err := c.needThisMachine(); err != nil {
		return output{}, err
	}
	var values map[string]string
	if err := c.client.get("/control/settings", &values); err != nil {
		return output{}, asData(err)
	}
	o := output{columns: []string{"setting", "file", "subject", "issuer", "not_before", "not_after"}}
	for _, key := range sorted(values) {
		if !strings.HasSuffix(key, "certfile") || values[key] == "" {
			continue
		}
		text, err := pemfile.Read(values[key])
		if err != nil {
			return output{}, fail(exitUnavailable, "%s: %v", key, err)
		}
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			if block.Type != "CERTIFICATE" {
				continue
			}
			one, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return output{}, fail(exitUnavailable, "%s: %s: %v", key, values[key], err)
			}
			o.rows = append(o.rows, []any{key, values[key], one.Subject.String(), one.Issuer.String(), one.NotBefore.UTC().Format(time.RFC3339), one.NotAfter.UTC().Format(time.RFC3339)})
		}
	}
	return o, nil
}

// secretWord marks what may be a secret in the name of a variable, or among Erlang's arguments.
var secretWord = regexp.MustCompile(`(?i)PASS|SECRET|COOKIE|KEY`)

// shownVariable returns the value of a variable without its secrets.
func shownVariable(name, value string) string {
	isSecret := slices.ContainsFunc(settings.List, func(s settings.Setting) bool { return s.Secret && slices.Contains(s.Variables(), name) })
	if isSecret || secretWord.MatchString(name) && !strings.HasSuffix(name, "_FILE") || strings.HasSuffix(name, "_ARGS") && secretWord.MatchString(value) {
		return settings.Masked
	}
	return redact.URLs(value)
}

// brokerEnvironment reads the environment of the broker's process.
func brokerEnvironment(c *call) (output, error) {
	_, n, err := c.self()
	if err = cmp.Or(err, c.needThisMachine()); err != nil {
		return output{}, err
	}
	text, err := os.ReadFile(filepath.Join("/proc", n.PID.String(), "environ"))
	if err != nil {
		return output{}, fail(exitUnavailable, "%v: os_env looks at a broker of this machine, with Linux", err)
	}
	var lines []string
	value := object{}
	for one := range bytes.SplitSeq(text, []byte{0}) {
		name, said, _ := strings.Cut(string(one), "=")
		if !strings.HasPrefix(name, "RABBITMQ_") && !strings.HasPrefix(name, "WARREN_") {
			continue
		}
		said = shownVariable(name, said)
		lines, value[name] = append(lines, name+"="+said), said
	}
	slices.Sort(lines)
	return result(strings.Join(lines, "\n"), object{"variables": value}).on(n.Name), nil
}

// metadataStore shows where the metadata is stored: on the node itself, or in the configured etcd.
func metadataStore(c *call) (output, error) {
	var nodes []nodeOf
	if err := c.client.get(api("nodes"), &nodes); err != nil {
		return output{}, err
	}
	o := output{columns: []string{"Node Name", "State", "Metadata"}}
	for _, n := range nodes {
		state, where := "running", "in etcd"
		if !n.Running {
			state = "noproc"
		}
		if len(nodes) == 1 {
			where = "on its disk"
		}
		o.rows = append(o.rows, []any{n.Name, state, where})
	}
	return o, nil
}

func autocomplete(c *call) (output, error) {
	var names []string
	for _, name := range namesOf(c.Tool) {
		if strings.HasPrefix(name, c.first("")) {
			names = append(names, name)
		}
	}
	return output{text: strings.Join(names, "\n"), value: names}, nil
}
