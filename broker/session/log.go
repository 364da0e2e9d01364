package session

import "github.com/rs/zerolog"

// connLog begins the log lines of a connection with its number and its peer. A zerolog.Logger with these fields would hold 600 bytes for
// as long as the connection lasts.
type connLog struct {
	to   *zerolog.Logger
	id   uint64
	peer string
}

// in returns the same for another area of the log.
func (l connLog) in(area *zerolog.Logger) connLog { return connLog{area, l.id, l.peer} }

// WithLevel begins a line, as zerolog.Logger's methods of these names do.
func (l connLog) WithLevel(level zerolog.Level) *zerolog.Event {
	return l.to.WithLevel(level).Uint64("conn", l.id).Str("peer", l.peer)
}

func (l connLog) Debug() *zerolog.Event { return l.WithLevel(zerolog.DebugLevel) }
func (l connLog) Info() *zerolog.Event  { return l.WithLevel(zerolog.InfoLevel) }
func (l connLog) Warn() *zerolog.Event  { return l.WithLevel(zerolog.WarnLevel) }
func (l connLog) Error() *zerolog.Event { return l.WithLevel(zerolog.ErrorLevel) }
