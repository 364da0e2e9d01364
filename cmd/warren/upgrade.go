package main

import (
	"context"

	"github.com/warrenmq/warren/store/format"
)

// upgrade is the format.Upgrade of a single broker. It switches to a newer format at the second start in a row with this version, unless
// finalise_upgrade says otherwise.
type upgrade struct{ *server }

// Choices of finalise_upgrade.
const (
	finaliseSecondStart = "second_start"
	finaliseAtOnce      = "at_once"
	finaliseManual      = "manual"
)

// begin switches to the newest format if that is due.
func (u upgrade) begin() error {
	now := u.store.Format()
	if now == format.Newest {
		return nil
	}
	due := u.values.Text("finalise_upgrade") == finaliseAtOnce
	if u.values.Text("finalise_upgrade") == finaliseSecondStart && !u.again {
		var err error
		if due, err = u.store.Tried(); err != nil {
			return err
		}
	}
	if !due {
		u.logger.Info().Uint32("format", uint32(now)).Uint32("newest", uint32(format.Newest)).
			Msg("the data directory stays in the format of the version before, and the way back open; rabbitmqctl enable_feature_flag all finalises the upgrade")
		return nil
	}
	return u.Finalise(context.Background())
}

// Format implements format.Upgrade.
func (u upgrade) Format() format.Version { return u.store.Format() }

// Raised implements format.Upgrade. It does nothing: no other node leads the groups.
func (u upgrade) Raised(format.Version) {}

// Held implements format.Upgrade.
func (u upgrade) Held() []string { return nil }

// Finalise implements format.Upgrade.
func (u upgrade) Finalise(context.Context) error {
	if u.store.Format() == format.Newest {
		return nil
	}
	if err := u.store.Raise(format.Newest); err != nil {
		return err
	}
	u.logger.Info().Uint32("format", uint32(format.Newest)).Msg("this format is in force: versions that do not know it refuse the data directory")
	if u.broker != nil {
		u.broker.Raise()
	}
	return nil
}
