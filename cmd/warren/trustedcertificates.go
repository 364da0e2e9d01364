package main

import (
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/truststore"
)

// trustStore lists the certificates of the trust store, or on POST reloads them.
func (o *operator) trustStore(w http.ResponseWriter, r *http.Request) {
	store := o.server.trusted
	if store == nil {
		store = &truststore.Store{} // an empty one
	}
	if r.Method == http.MethodPost {
		store.Refresh()
		answer(w, nil)
		return
	}
	rows, all := []map[string]string{}, store.Certificates()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		rows = append(rows, certificateRow(name, all[name]))
	}
	giveJSON(w, rows, nil)
}

// certificateRow describes a certificate as rabbitmqctl list_trust_store_certificates does.
func certificateRow(name string, c *x509.Certificate) map[string]string {
	subject, _ := auth.DistinguishedName(c)
	issuer, _ := auth.IssuerName(c)
	return map[string]string{
		"name": name, "serial": fmt.Sprintf("0x%X", c.SerialNumber), "subject": subject, "issuer": issuer,
		"validity": c.NotBefore.UTC().Format(time.RFC3339) + " - " + c.NotAfter.UTC().Format(time.RFC3339),
	}
}
