package configure

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/revocation"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/broker/truststore"
	"github.com/warrenmq/warren/store/pemfile"
)

// certificates loads those of ssl_options, of management.ssl, or of prometheus.ssl. A listener without a certificate of its own inherits
// from ssl_options whatever is not set for it.
func certificates(v *settings.Values, own string, trusted *truststore.Store, failed func(error)) (*listen.Certificates, error) {
	base := "ssl_options"
	if v.Said(own + ".certfile") {
		base = own
	}
	key := func(name string) string {
		if v.Said(own + name) {
			return own + name
		}
		return base + name
	}
	identity := listen.Identity{
		Cert: v.Text(base + ".certfile"), Key: v.Text(base + ".keyfile"),
		Authorities: v.Text(key(".cacertfile")), Verify: v.Text(key(".verify")) == "verify_peer",
		Require: v.Boolean(key(".fail_if_no_peer_cert")), Password: v.Text(base + ".password"), Whole: !v.Boolean(key(".reuse_sessions")),
	}
	switch {
	case identity.Cert == "":
		return nil, fmt.Errorf("a TLS listener wants %s.certfile and %s.keyfile", base, base)
	case trusted != nil:
		identity.Trusts, identity.Require = trusted.Trusts, identity.Require || !v.Said(own+".fail_if_no_peer_cert")
	case !identity.Verify && (v.Boolean(own+".fail_if_no_peer_cert") || v.Text(own+".crl_check") != "false"):
		return nil, fmt.Errorf("%[1]s.fail_if_no_peer_cert and %[1]s.crl_check want %[1]s.verify = verify_peer: without it no client is asked for a certificate", own)
	case identity.Verify && !v.Said(key(".fail_if_no_peer_cert")) && failed != nil:
		failed(fmt.Errorf("%s.fail_if_no_peer_cert is not set: clients without a certificate are admitted, which RabbitMQ would refuse. Set it to true or false", own))
	}
	spoken, err := readTLSParams(v, own, "ssl_options")
	if err != nil {
		return nil, err
	}
	identity.Least, identity.Most, identity.Ciphers, identity.Groups = spoken.least, spoken.most, spoken.ciphers, spoken.groups
	if identity.Revoked, err = revocations(v, v.Text(key(".crl_check")), failed, own, base); err != nil {
		return nil, err
	}
	if depth := v.Int(key(".depth")); v.Said(key(".depth")) {
		identity.Depth = &depth
	}
	others, certs := v.Each("ssl_options.sni.$name.certfile")
	_, keys := v.Each("ssl_options.sni.$name.keyfile")
	if base == own && own != "ssl_options" {
		others = nil
	}
	for _, name := range others {
		identity.Others = append(identity.Others, listen.Pair{Cert: certs[name].Text, Key: keys[name].Text})
	}
	loaded, err := listen.LoadCertificates(identity, failed)
	if err != nil {
		return nil, fmt.Errorf("TLS: %s", strings.TrimPrefix(err.Error(), "tls: "))
	}
	return loaded, nil
}

// warnOfSkipped reports the unusable certificates of all CA files. They do not prevent the start: the rest of a bundle may be all that is needed.
func warnOfSkipped(v *settings.Values, failed func(error)) {
	for _, value := range v.All() {
		if failed != nil && strings.HasSuffix(value.Key, ".cacertfile") {
			for _, err := range pemfile.Skipped(value.Text) {
				failed(fmt.Errorf("%s: %w", value.Key, err))
			}
		}
	}
}

// webCertificate returns the check of a certificate that logs in over HTTP. A web listener may trust other CAs than AMQP's does, and may
// not look for revocations: under RabbitMQ its certificates only admit a connection.
func webCertificate(v *settings.Values, amqp []listen.Spec) func([]*x509.Certificate) error {
	at := slices.IndexFunc(amqp, func(s listen.Spec) bool { return s.TLS != nil && s.TLS.ChecksClients() })
	switch choice := v.Text("management.certificate_login"); {
	case choice == "any":
		return nil
	case choice == "none" || at < 0:
		return func([]*x509.Certificate) error { return auth.ErrNoCredentials }
	}
	return amqp[at].TLS.Admits
}

// revocations returns the revocation check for clients' certificates, nil if it is off. The sources are those of the first prefix that has any.
func revocations(v *settings.Values, check string, failed func(error), prefixes ...string) (func([]*x509.Certificate) error, error) {
	if check == "false" {
		return nil, nil
	}
	c := &revocation.Checker{PeerOnly: check == "peer", BestEffort: check == "best_effort", Failed: failed}
	for _, prefix := range prefixes {
		names, kinds := v.Each(prefix + ".crl_sources.$n")
		withPath, paths := v.Each(prefix + ".crl_sources.$n.path")
		for _, name := range slices.Concat(names, withPath) {
			if (kinds[name].Text == "dir") != (paths[name].Text != "") {
				return nil, fmt.Errorf("%[1]s.crl_sources.%[2]s = dir and %[1]s.crl_sources.%[2]s.path go together", prefix, name)
			}
		}
		for _, name := range names {
			if kinds[name].Text == "dir" {
				c.Directories = append(c.Directories, paths[name].Text)
			} else {
				c.Fetch, c.Timeout = true, milliseconds(v, prefix+".crl_sources."+name+".timeout")
			}
		}
		if len(names) > 0 {
			return c.Check, nil
		}
	}
	c.Fetch = true
	return c.Check, nil
}
