package settings

import (
	"testing"
	"time"
)

func TestAHugeTimeoutStaysLong(t *testing.T) {
	for text, want := range map[string]time.Duration{"1500": 1500 * time.Millisecond, "9999999999999": timeMax, "9223372036854775807": timeMax} {
		v, err := Load(Sources{Flags: map[string]string{"handshake_timeout": text}})
		if err != nil {
			t.Fatal(err)
		}
		if got := v.Time("handshake_timeout", time.Millisecond); got != want {
			t.Errorf("%s ms are %v", text, got)
		}
	}
}
