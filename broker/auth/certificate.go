package auth

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"unicode/utf16"
)

// attributeNames are the attribute names that RabbitMQ writes, by OID. Unlike RFC 4514, it has none for the street.
var attributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.4": "SN", "2.5.4.5": "SERIALNUMBER", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST",
	"2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.12": "TITLE", "2.5.4.42": "GIVENNAME", "2.5.4.43": "INITIALS",
	"2.5.4.44": "GENERATIONQUALIFIER", "2.5.4.65": "PSEUDONYM", "0.9.2342.19200300.100.1.1": "UID",
	"0.9.2342.19200300.100.1.25": "DC", "1.2.840.113549.1.9.1": "EMAILADDRESS",
}

const commonName = "2.5.4.3"

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is one part (RDN) of a name. The suffix SET makes encoding/asn1 treat it as a set.
type attributeSET []attribute

func subjectOf(c *x509.Certificate) (parts []attributeSET, err error) {
	if rest, err := asn1.Unmarshal(c.RawSubject, &parts); err != nil || len(rest) > 0 {
		return nil, errors.New("the subject of the certificate cannot be read")
	}
	return parts, nil
}

// DistinguishedName returns the subject of a certificate as RabbitMQ writes it: RFC 4514, the last part first.
func DistinguishedName(c *x509.Certificate) (string, error) {
	parts, err := subjectOf(c)
	if err != nil {
		return "", err
	}
	if len(parts) == 0 {
		return "", errors.New("the certificate has no subject")
	}
	var words []string
	for _, part := range slices.Backward(parts) {
		var pairs []string
		for _, a := range part {
			name, known := attributeNames[a.Type.String()]
			if !known {
				name = a.Type.String()
			}
			pairs = append(pairs, name+"="+escapeValue(textOf(a.Value)))
		}
		words = append(words, strings.Join(pairs, "+"))
	}
	return strings.Join(words, ","), nil
}

// IssuerName returns a certificate's issuer, formatted like DistinguishedName.
func IssuerName(c *x509.Certificate) (string, error) {
	return DistinguishedName(&x509.Certificate{RawSubject: c.RawIssuer})
}

// CommonName returns the subject's common name; several are joined with commas.
func CommonName(c *x509.Certificate) (string, error) {
	parts, err := subjectOf(c)
	if err != nil {
		return "", err
	}
	var names []string
	for _, part := range parts {
		for _, a := range part {
			if a.Type.String() == commonName {
				names = append(names, textOf(a.Value))
			}
		}
	}
	if len(names) == 0 {
		return "", errors.New("the certificate has no common name")
	}
	return strings.Join(names, ","), nil
}

// alternativeTags are the kinds of names in the extension for alternative names (RFC 5280, 4.2.1.6).
var alternativeTags = map[string]int{"other_name": 0, "email": 1, "dns": 2, "uri": 6, "ip": 7}

// AlternativeName returns the name of a kind (dns, ip, email, uri, other_name) among a certificate's alternative names, counted
// from 0.
func AlternativeName(kind string, index int) func(*x509.Certificate) (string, error) {
	return func(c *x509.Certificate) (string, error) {
		for _, e := range c.Extensions {
			if !e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 17}) {
				continue
			}
			var names []asn1.RawValue
			if rest, err := asn1.Unmarshal(e.Value, &names); err != nil || len(rest) > 0 {
				return "", errors.New("the alternative names of the certificate cannot be read")
			}
			names = slices.DeleteFunc(names, func(n asn1.RawValue) bool { return n.Tag != alternativeTags[kind] })
			if index < len(names) {
				return alternativeText(kind, &names[index])
			}
		}
		return "", fmt.Errorf("the certificate has no alternative name %d of the kind %s", index, kind)
	}
}

func alternativeText(kind string, v *asn1.RawValue) (string, error) {
	switch kind {
	case "ip":
		return net.IP(v.Bytes).String(), nil
	case "other_name":
		var id asn1.ObjectIdentifier
		var value, text asn1.RawValue
		rest, err := asn1.Unmarshal(v.Bytes, &id)
		if err == nil {
			_, err = asn1.Unmarshal(rest, &value)
		}
		if err == nil {
			_, err = asn1.Unmarshal(value.Bytes, &text)
		}
		if err != nil {
			return "", errors.New("the alternative name of the certificate cannot be read")
		}
		return textOf(text), nil
	}
	return string(v.Bytes), nil
}

// textOf converts an ASN.1 string to UTF-8.
func textOf(v asn1.RawValue) string {
	var runes []rune
	switch b := v.Bytes; v.Tag {
	case asn1.TagT61String:
		for _, octet := range b {
			runes = append(runes, rune(octet))
		}
	case asn1.TagBMPString:
		units := make([]uint16, len(b)/2)
		for i := range units {
			units[i] = uint16(b[2*i])<<8 | uint16(b[2*i+1])
		}
		runes = utf16.Decode(units)
	case 28: // UniversalString
		for ; len(b) >= 4; b = b[4:] {
			runes = append(runes, rune(b[0])<<24|rune(b[1])<<16|rune(b[2])<<8|rune(b[3]))
		}
	default:
		return string(b)
	}
	return string(runes)
}

// escapeValue escapes a value as RFC 4514 requires and, like RabbitMQ, anything that is not printable ASCII.
func escapeValue(value string) string {
	var out strings.Builder
	for i := range len(value) {
		b := value[i]
		switch {
		case b < ' ' || b >= '~':
			fmt.Fprintf(&out, `\%02X`, b)
			continue
		case strings.IndexByte(`"+,;<>\`, b) >= 0, i == 0 && (b == ' ' || b == '#'), i == len(value)-1 && b == ' ':
			out.WriteByte('\\')
		}
		out.WriteByte(b)
	}
	return out.String()
}
