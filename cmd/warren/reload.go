package main

import (
	"context"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/budget"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// reload rereads the settings, and applies those that a running broker can change. It changes nothing until everything that may be rejected has been read.
func (s *server) reload() error {
	values, err := loadSettings(s.from)
	if err != nil {
		return err
	}
	before := s.settings()
	if err := before.Vanished(values); err != nil {
		return err
	}
	if err := checkSettings(values); err != nil {
		return err
	}
	if master, is := s.master.(*sealing.Master); is {
		if err := master.Reload(context.Background()); err != nil {
			return err
		}
	}
	if err := s.apply(s.configured.Taking(values), s.overrides); err != nil {
		return err
	}
	if err := s.journal.Reload(values); err != nil {
		return err
	}
	s.logReload(before, values)
	return nil
}

// checkSettings fails if a broker could not start with these settings.
func checkSettings(values *settings.Values) error {
	config, err := configure.Broker(values, nil)
	if err != nil {
		return err
	}
	return config.Validate()
}

// apply puts settings in force, with the values of commands above the configured ones. If it fails, nothing has changed.
func (s *server) apply(configured *settings.Values, overrides map[string]string) error {
	values, err := configured.Overridden(overrides)
	if err != nil {
		return err
	}
	var config broker.Config
	if err := configure.Reloadable(values, &config); err != nil {
		return err
	}
	memory, err := budget.Memory(values)
	if err != nil {
		return err
	}
	if err := s.broker.Reload(config); err != nil {
		return err
	}
	budget.LimitHeap(memory)
	s.pacer.Limit(memory)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configured, s.overrides, s.values = configured, overrides, values
	return nil
}

// logTaken logs the settings in force that differ from earlier ones.
func (s *server) logTaken(before *settings.Values) {
	changed, _ := before.Difference(s.settings())
	for _, v := range changed {
		s.logger.Info().Str("setting", v.Key).Str("value", v.Shown()).Msg("taken")
	}
}

func (s *server) logReload(before, values *settings.Values) {
	s.logTaken(before)
	_, waiting := before.Difference(values)
	for _, v := range waiting {
		s.logger.Warn().Str("setting", v.Key).Str("value", v.Shown()).Msg("holds from the next start on")
	}
	for _, warning := range values.Warnings {
		s.logger.Warn().Msg(warning)
	}
	s.logger.Info().Msg("settings read again")
}
