package auth

import (
	"crypto/x509"
	"encoding/asn1"
	"testing"
)

// TestDistinguishedNamesAreThoseOfRabbitMQ, or its users could not log in after their import.
func TestDistinguishedNamesAreThoseOfRabbitMQ(t *testing.T) {
	of := func(kind, tag int, value string) attribute {
		return attribute{asn1.ObjectIdentifier{2, 5, 4, kind}, asn1.RawValue{Tag: tag, Bytes: []byte(value)}}
	}
	const text = asn1.TagUTF8String
	for want, subject := range map[string][]attributeSET{
		`CN=x,2.5.4.17=123,2.5.4.9=a b`: {{of(9, text, "a b")}, {of(17, text, "123")}, {of(3, text, "x")}},
		`CN=b+OU=a`:                     {{of(3, text, "b"), of(11, text, "a")}},
		`CN=\ #a=b\;\"c\"\7E\ `:         {{of(3, text, ` #a=b;"c"~ `)}},
		`CN=\E6\9D\8E,O=M\C3\BCller`:    {{of(10, asn1.TagT61String, "M\xfcller")}, {of(3, asn1.TagBMPString, "\x67\x4e")}},
	} {
		raw, err := asn1.Marshal(subject)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := DistinguishedName(&x509.Certificate{RawSubject: raw}); got != want {
			t.Errorf("%s, %v; %s is right", got, err, want)
		}
	}
}
