package talk

import (
	"strings"
	"testing"
)

func TestAMalformedURLDoesNotShowItsPassword(t *testing.T) {
	o := &options{url: "amqp://guest:canary%zz@127.0.0.1"}
	if _, err := o.dial(); err == nil || strings.Contains(err.Error(), "canary") {
		t.Errorf("%v", err)
	}
}
