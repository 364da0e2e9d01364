package events

import (
	"errors"
	"io"
	"testing"

	"github.com/rs/zerolog"
)

// TestALogLineKeepsItsFields also fails if a new zerolog keeps them elsewhere.
func TestALogLineKeepsItsFields(t *testing.T) {
	var got string
	logger := zerolog.New(io.Discard).With().Timestamp().Logger().Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) { got = fieldsOf(e) }))
	if logger.Warn().Msg("bare"); got != "" {
		t.Errorf("%q", got)
	}
	logger = logger.With().Str("user", "a\nb").Logger()
	if logger.Warn().Int("code", 404).Err(errors.New("no queue")).Msg("closed"); got != ` error="no queue" code=404 user="a\nb"` {
		t.Errorf("%q", got)
	}
}
