package balance

import (
	"strings"
	"testing"
)

func TestTheNameOfACertificateIsOneWord(t *testing.T) {
	h := HAProxy{Nodes: []Node{{Name: "n", AMQP: "10.0.0.1:5672"}}, Certificate: "/etc/it's #1\n\"ä\"\\.pem"}
	const want = `crt /etc/it\x27s\x20\x231\x0a\x22ä\x22\x5c.pem` + "\n"
	if config, err := h.Config(); err != nil || !strings.Contains(config, want) {
		t.Error(config, err)
	}
}

func TestIPv6IsBoundWhereNodesHaveIt(t *testing.T) {
	for address, want := range map[string]bool{"10.0.0.1:5672": false, "host:5672": false, "[fd00::1]:5672": true} {
		config, err := (&HAProxy{Nodes: []Node{{Name: "n", AMQP: address}}}).Config()
		if err != nil || !strings.Contains(config, "bind :5672\n") || strings.Contains(config, "bind :::5672 v6only\n") != want {
			t.Error(address, config, err)
		}
	}
}
