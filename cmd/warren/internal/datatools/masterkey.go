package datatools

import (
	"context"

	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// masterSettings are the settings of which one says where the master key is.
var masterSettings = []string{"encryption.key_file", "encryption.key_command", "encryption.transit.url"}

// openMaster opens the master key that the source with the highest precedence names, so that a flag can give the key of another broker's
// data. A broker refuses to choose in this way: it would wrap new keys with a master key that the operator may not mean.
func openMaster(v *settings.Values) (sealing.Service, error) {
	outranked := map[string]string{}
	for _, named := range masterSettings {
		for _, other := range masterSettings {
			if v.Text(named) != "" && v.Above(named, other) {
				outranked[other] = ""
			}
		}
	}
	v, err := v.Overridden(outranked)
	if err != nil {
		return nil, err
	}
	return configure.OpenMaster(context.Background(), v)
}
