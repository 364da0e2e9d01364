package ctl

import (
	"strings"
	"testing"
)

func TestEveryListenerHasAPurpose(t *testing.T) {
	for _, protocol := range []string{"amqp", "amqp/ssl", "http", "https", "http/prometheus", "https/prometheus"} {
		if line := (listener{Protocol: protocol}).String(); strings.HasSuffix(line, "purpose: ") {
			t.Error(line)
		}
	}
}
