package configure

import (
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

func TestASettingWithoutItsSwitchIsReported(t *testing.T) {
	v, err := settings.Load(settings.Sources{Flags: map[string]string{"credential_validator.min_length": "12"}})
	if err != nil {
		t.Fatal(err)
	}
	var warnings []error
	if _, err := Broker(v, func(err error) { warnings = append(warnings, err) }); err != nil || len(warnings) != 1 {
		t.Errorf("%v, warned %q", err, warnings)
	}
}
