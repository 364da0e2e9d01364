package raftlog

import (
	"fmt"
	"strings"

	"github.com/rs/zerolog"
)

// raftLogger forwards raft's log. Raft's info level becomes debug.
type raftLogger struct{ zerolog.Logger }

// The methods of raft.Logger.
func (l raftLogger) Debug(v ...any)                 {}
func (l raftLogger) Debugf(format string, v ...any) {}
func (l raftLogger) Info(v ...any)                  { l.Logger.Debug().Msg(fmt.Sprint(v...)) }
func (l raftLogger) Infof(format string, v ...any)  { l.Logger.Debug().Msgf(format, v...) }
func (l raftLogger) Warning(v ...any)               { l.Warn().Msg(fmt.Sprint(v...)) }
func (l raftLogger) Warningf(format string, v ...any) {
	l.WithLevel(warningLevel(format)).Msgf(format, v...)
}
func (l raftLogger) Error(v ...any)                 { l.Logger.Error().Msg(fmt.Sprint(v...)) }
func (l raftLogger) Errorf(format string, v ...any) { l.Logger.Error().Msgf(format, v...) }
func (l raftLogger) Fatal(v ...any)                 { bug("%s", fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(format string, v ...any) { bug(format, v...) }
func (l raftLogger) Panic(v ...any)                 { bug("%s", fmt.Sprint(v...)) }
func (l raftLogger) Panicf(format string, v ...any) { bug(format, v...) }

// warningLevel returns the level of one of raft's warnings. A member that replays its changes of members puts off its election at an ordinary start.
func warningLevel(format string) zerolog.Level {
	if strings.Contains(format, "pending configuration changes") {
		return zerolog.DebugLevel
	}
	return zerolog.WarnLevel
}
