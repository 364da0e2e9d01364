package logs

import (
	"bytes"
	"testing"

	"github.com/rs/zerolog"
)

// FuzzText: a line looks the same whichever way it is written.
func FuzzText(f *testing.F) {
	for _, word := range []string{"", "guest", "a b", "a\nb", `","x":"`, "é", "error", "conn", "{"} {
		f.Add("user", word, "connection open", 12.0)
		f.Add(word, "x", word, 0.0)
		f.Add("user", word, "x", -1.5)
	}
	f.Fuzz(func(t *testing.T, key, value, message string, number float64) {
		var got, want bytes.Buffer
		console := zerolog.ConsoleWriter{Out: &want, NoColor: true, TimeFormat: timeFormat}
		logger := New(nil, Output{Writer: &got}, Output{Writer: console, JSON: true}).Area("connection")
		logger.Info().Str(key, value).Float64("conn", number).Msg(message)
		if got.String() != want.String() || got.Len() == 0 {
			t.Errorf("%q, want %q", &got, &want)
		}
	})
}
