package logs

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"

	"github.com/rs/zerolog"
)

// Bug is a recovered panic with its stack, to be passed to the goroutine responsible for the one that panicked.
type Bug struct {
	What  any
	Stack []byte
}

// String returns the panic value as text.
func (b *Bug) String() string { return fmt.Sprint(b.What) }

// Again raises the panic again on the responsible goroutine.
func (b *Bug) Again() { panic(b) } //nolint:forbidigo // it ends whoever waits, as it ended what they wait for

// Catch calls do and returns its panic, nil if there was none.
func Catch(do func()) (b *Bug) {
	defer func() {
		switch p := recover().(type) { //nolint:forbidigo // a bug in one request ends that request and no other
		case nil:
		case *Bug:
			b = p
		default:
			b = &Bug{What: p, Stack: debug.Stack()}
		}
	}()
	do()
	return nil
}

// Guard keeps a panic in one request from affecting other requests or the process: it is logged with its stack, and the client gets a 500.
// If part of the response was already sent, the connection is aborted, so that the part is not taken for the whole.
func Guard(logger zerolog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g := &Watched{ResponseWriter: w}
		b := Catch(func() { next.ServeHTTP(g, r) })
		if b == nil {
			return
		}
		if b.What != any(http.ErrAbortHandler) {
			logger.Error().Stringer("bug", b).Str("method", r.Method).Str("path", r.URL.Path).Bytes("stack", b.Stack).Msg("a request was ended by a bug")
		}
		if g.Status != 0 {
			panic(http.ErrAbortHandler) //nolint:forbidigo // net/http cuts a connection so
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, `{"error":"internal_server_error","reason":"Internal Server Error"}`) // the client may be gone
	})
}

// Watched is an http.ResponseWriter that records the status.
type Watched struct {
	http.ResponseWriter
	Status int // 0: nothing yet
}

// Unwrap is for http.ResponseController.
func (w *Watched) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (w *Watched) WriteHeader(status int) {
	w.Status = status
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *Watched) Write(b []byte) (int, error) {
	w.Status = cmp.Or(w.Status, http.StatusOK)
	return w.ResponseWriter.Write(b)
}
