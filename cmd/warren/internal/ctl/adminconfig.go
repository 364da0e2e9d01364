package ctl

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/store/pemfile"
)

// configKeys maps the keys of rabbitmqadmin's config file, v1 and v2, to options.
var configKeys = map[string]string{
	"hostname": "host", "port": "port", "username": "username", "password": "password", "vhost": "vhost", "virtual_host": "vhost",
	"base_uri": "base-uri", "path_prefix": "path-prefix", "ssl": "ssl", "tls": "ssl", "ssl_insecure": "ssl-insecure",
	"ssl_ca_cert_file": "ca", "ssl_cert_file": "cert", "ssl_key_file": "key", "declare_vhost": "declare-vhost", "scheme": "ssl",
	"ca_certificate_bundle_path": "ca", "client_certificate_file_path": "cert", "client_private_key_file_path": "key",
}

// adminVariables maps v2's environment variables, without their prefix, to options.
var adminVariables = map[string]string{
	"CONFIG_FILE_PATH": "config", "NODE_ALIAS": "node", "TARGET_HOST": "host", "TARGET_PORT": "port", "TARGET_VHOST": "vhost", "BASE_URI": "base-uri",
	"API_PATH_PREFIX": "path-prefix", "USERNAME": "username", "PASSWORD": "password", "USE_TLS": "ssl", "TIMEOUT": "timeout",
	"QUIET_MODE": "quiet", "NON_INTERACTIVE_MODE": "non-interactive",
}

// fillOptions sets the options that have no value yet. keys maps what lookup knows to options.
func fillOptions(flags, keys map[string]string, lookup func(key string) string) {
	addressed := flags["host"] != "" || flags["port"] != ""
	for _, key := range sorted(keys) {
		flag, value := keys[key], lookup(key)
		off := adminSwitches["--"+flag] != "" && !strings.EqualFold(value, "true") && value != "https"
		overrides := flag == "base-uri" && addressed
		if flags[flag] == "" && !off && !overrides {
			flags[flag] = value
		}
	}
}

// configure adds the settings in the section --node of the file --config to the options. A file or section that is named explicitly must
// exist, or the command would go to the wrong broker.
func (a *admin) configure(flags map[string]string) error {
	named := flags["config"] != "" || flags["node"] != ""
	if !named && (a.Getenv("HOME") == "" || a.Getenv(variableURL) != "") {
		return nil
	}
	file, node := cmp.Or(flags["config"], filepath.Join(a.Getenv("HOME"), ".rabbitmqadmin.conf")), cmp.Or(flags["node"], "default")
	text, err := os.ReadFile(file)
	if err != nil && (named || !errors.Is(err, fs.ErrNotExist)) {
		return usage("Could not read config file: %v", err)
	}
	section, found := configSection(string(plaintext.Of(text)), node)
	if !found && named {
		return usage("Could not read section '%s' in config file '%s'", node, file)
	}
	if found {
		shared, _ := configSection(string(plaintext.Of(text)), "DEFAULT") // all sections of an INI file inherit from it
		fillOptions(flags, configKeys, func(key string) string { return cmp.Or(section[key], shared[key]) })
	}
	return nil
}

// configSection returns the keys of a section. The v1 file is INI; the v2 file is TOML, with quoted strings.
func configSection(text, name string) (keys map[string]string, found bool) {
	keys = map[string]string{}
	within := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if title, is := strings.CutPrefix(line, "["); is {
			title, _, _ = strings.Cut(title, "]")
			within = unquoted(title) == name
			found = found || within
		} else if at := strings.IndexAny(line, "=:"); within && at > 0 {
			keys[strings.ToLower(unquoted(line[:at]))] = unquoted(line[at+1:])
		}
	}
	return keys, found
}

// unquoted returns a value without its quotes and without a trailing comment.
func unquoted(value string) string {
	value = strings.TrimSpace(value)
	if rest, literal := strings.CutPrefix(value, "'"); literal {
		if text, _, closed := strings.Cut(rest, "'"); closed {
			return text
		}
	}
	if quoted, err := strconv.QuotedPrefix(value); err == nil {
		value, _ = strconv.Unquote(quoted) // QuotedPrefix has validated it
		return value
	}
	value, _, _ = strings.Cut(value, " #")
	return strings.TrimSpace(value)
}

// secure configures the client's trusted CAs and its certificate from rabbitmqadmin's options.
func (cl *client) secure(flags map[string]string) error {
	config := &tls.Config{InsecureSkipVerify: flags["ssl-insecure"] != ""} //nolint:gosec // it was asked for
	if file := flags["ca"]; file != "" {
		var err error
		if config.RootCAs, err = pemfile.Authorities(file); err != nil {
			return usage("%v", err)
		}
	}
	if file := flags["cert"]; file != "" {
		pair, err := pemfile.Pair(file, flags["key"], nil)
		if err != nil {
			return err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	cl.http.Transport, transport.TLSClientConfig = transport, config
	return nil
}
