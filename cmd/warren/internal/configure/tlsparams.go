package configure

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/ctl"
)

// tlsParams are the allowed TLS versions, ciphers and groups. most 0: no upper limit; no ciphers or groups: all safe ones.
type tlsParams struct {
	least, most uint16
	ciphers     []uint16
	groups      []tls.CurveID
}

// versions of TLS by their names in a file.
var versions = map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}

// groups for the key exchange by their names in a file.
var groups = map[string]tls.CurveID{
	"x25519": tls.X25519, "secp256r1": tls.CurveP256, "secp384r1": tls.CurveP384, "secp521r1": tls.CurveP521,
	"x25519mlkem768": tls.X25519MLKEM768, "secp256r1mlkem768": tls.SecP256r1MLKEM768, "secp384r1mlkem1024": tls.SecP384r1MLKEM1024,
}

// groupsOf returns those of the named groups that Go's TLS has. It is an error if that leaves none.
func groupsOf(prefix string, names []string) (list []tls.CurveID, err error) {
	for _, name := range names {
		if group, known := groups[strings.ToLower(name)]; known {
			list = append(list, group)
		}
	}
	if len(names) > 0 && len(list) == 0 {
		err = fmt.Errorf("%s.supported_groups: none of them is supported; there are %s", prefix, strings.Join(slices.Sorted(maps.Keys(groups)), ", "))
	}
	return list, err
}

// readTLSParams reads versions, groups and ciphers, each from the first prefix that has any.
func readTLSParams(v *settings.Values, prefixes ...string) (s tlsParams, err error) {
	first := func(key string) (prefix string, said []string) {
		for _, prefix := range prefixes {
			if said := texts(v, prefix+key); len(said) > 0 {
				return prefix, said
			}
		}
		return "", nil
	}
	from, names := first(".versions.$n")
	for _, name := range names {
		version := versions[name]
		s.least, s.most = min(cmp.Or(s.least, version), version), max(s.most, version)
	}
	s.least = max(s.least, tls.VersionTLS12)
	if s.groups, err = groupsOf(first(".supported_groups.$n")); err != nil {
		return s, err
	}
	prefix, wanted := first(".ciphers.$n")
	if len(wanted) == 0 {
		return s, nil
	}
	for i := range wanted {
		wanted[i] = strings.ToUpper(wanted[i])
	}
	if err := s.narrow(wanted); err != nil {
		if from != "" && from != prefix { // what is inherited contradicts the listener's own settings
			return readTLSParams(v, prefixes[0])
		}
		return s, fmt.Errorf("%s.ciphers: %w", prefix, err)
	}
	return s, nil
}

// narrow keeps only the wanted ciphers. Those of TLS 1.3 cannot be selected individually: it is enabled with all of them, or not at all.
func (s *tlsParams) narrow(wanted []string) error {
	var newest, absent []string
	for _, suite := range tls.CipherSuites() {
		isWanted := slices.Contains(wanted, suite.Name) || slices.Contains(wanted, ctl.OpenSSLName(suite.Name))
		switch isNewest := slices.Contains(suite.SupportedVersions, tls.VersionTLS13); {
		case isNewest && isWanted:
			newest = append(newest, suite.Name)
		case isNewest:
			absent = append(absent, suite.Name)
		case isWanted:
			s.ciphers = append(s.ciphers, suite.ID)
		}
	}
	switch {
	case len(newest) > 0 && len(absent) > 0:
		return fmt.Errorf("TLS 1.3 is spoken with all of its ciphers or not at all: name %s too, or none of them", strings.Join(absent, ", "))
	case len(newest) == 0:
		s.most = tls.VersionTLS12
	case len(s.ciphers) == 0:
		s.least = tls.VersionTLS13
	}
	if len(newest)+len(s.ciphers) == 0 || s.most != 0 && s.least > s.most {
		return fmt.Errorf("no version of TLS that is spoken here is left with %s", strings.Join(wanted, ", "))
	}
	return nil
}
