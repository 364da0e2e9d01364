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

// configKeys are the keys of rabbitmqadmin's file, of both versions, and the options that they stand for.
var configKeys = map[string]string{
	"hostname": "host", "port": "port", "username": "username", "password": "password", "vhost": "vhost", "virtual_host": "vhost",
	"base_uri": "base-uri", "path_prefix": "path-prefix", "ssl": "ssl", "tls": "ssl", "ssl_insecure": "ssl-insecure",
	"ssl_ca_cert_file": "ca", "ssl_cert_file": "cert", "ssl_key_file": "key",
}

// configure adds to the options what a section of rabbitmqadmin's file says: that of --node in the file of --config. A file or a section that
// is named has to be there, or the command would go to another broker than the one that is meant.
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
	if flags["host"] != "" || flags["port"] != "" { // it would win over them
		delete(section, "base_uri")
	}
	for key, value := range section {
		flag := configKeys[key]
		off := strings.HasPrefix(flag, "ssl") && !strings.EqualFold(value, "true")
		if flag != "" && flags[flag] == "" && !off {
			flags[flag] = value
		}
	}
	return nil
}

// configSection returns the keys of a section. The first version's file is INI, the second's is TOML, whose texts stand in quotes.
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
			keys[strings.TrimSpace(line[:at])] = unquoted(line[at+1:])
		}
	}
	return keys, found
}

// unquoted returns a value without its quotes, and without a comment behind it.
func unquoted(value string) string {
	value = strings.TrimSpace(value)
	if rest, literal := strings.CutPrefix(value, "'"); literal {
		if text, _, closed := strings.Cut(rest, "'"); closed {
			return text
		}
	}
	if quoted, err := strconv.QuotedPrefix(value); err == nil {
		value, _ = strconv.Unquote(quoted) // it was found to be one
		return value
	}
	value, _, _ = strings.Cut(value, " #")
	return strings.TrimSpace(value)
}

// secure has the client trust whom rabbitmqadmin's options say, and show the certificate that they name.
func (cl *client) secure(flags map[string]string) error {
	config := &tls.Config{InsecureSkipVerify: flags["ssl-insecure"] != ""} //nolint:gosec // it was asked for
	if file := flags["ca"]; file != "" {
		var err error
		if config.RootCAs, err = pemfile.Authorities(file); err != nil {
			return usage("%v", err)
		}
	}
	if file := flags["cert"]; file != "" {
		pair, err := pemfile.Pair(file, cmp.Or(flags["key"], file), nil)
		if err != nil {
			return err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	cl.http.Transport = &http.Transport{TLSClientConfig: config, Proxy: http.ProxyFromEnvironment}
	return nil
}
