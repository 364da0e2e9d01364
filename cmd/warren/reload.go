package main

import (
	"context"

	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/budget"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// reload rereads the settings, and applies those that a running broker can change. If it fails, nothing has changed.
func (s *server) reload(from settings.Sources) error {
	values, err := loadSettings(from)
	if err != nil {
		return err
	}
	before := s.settings()
	if err := before.Vanished(values); err != nil {
		return err
	}
	if err := s.applySettings(values); err != nil {
		return err
	}
	s.from = from
	s.mu.Lock()
	s.values = before.Taking(values)
	s.mu.Unlock()
	s.logReload(before, values)
	return nil
}

// applySettings changes nothing until everything that may be rejected has been read.
func (s *server) applySettings(values *settings.Values) error {
	config, err := configure.Broker(values, nil)
	if err != nil {
		return err
	}
	if err := config.Validate(); err != nil {
		return err
	}
	memory, err := budget.Memory(values)
	if err != nil {
		return err
	}
	if master, is := s.master.(*sealing.Master); is {
		if err := master.Reload(context.Background()); err != nil {
			return err
		}
	}
	if err := s.broker.Reload(config); err != nil {
		return err
	}
	budget.LimitHeap(memory)
	s.pacer.Limit(memory)
	return s.journal.Reload(values)
}

func (s *server) logReload(before, values *settings.Values) {
	changed, waiting := before.Difference(values)
	for _, v := range changed {
		s.logger.Info().Str("setting", v.Key).Str("value", v.Shown()).Msg("taken")
	}
	for _, v := range waiting {
		s.logger.Warn().Str("setting", v.Key).Str("value", v.Shown()).Msg("holds from the next start on")
	}
	for _, warning := range values.Warnings {
		s.logger.Warn().Msg(warning)
	}
	s.logger.Info().Msg("settings read again")
}
