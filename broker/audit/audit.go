// Package audit owns the record of who did what that matters for security: logins, changes of users, permissions, policies
// and other metadata over HTTP, deletions, purges, exports.
//
//  1. Whoever does such a thing calls Log.Record with an Event, once it is known how it ended.
//  2. Log writes one JSON object a line, with the time in front.
//
// It never holds a password, a body or a token, and nothing waits for it but its own writer.
package audit

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/logs"
)

// Event is one line. Fields that are empty are left out.
type Event struct {
	// Action is a noun and what was done to it: user.login, queue.delete, queue.purge, exchange.delete, http.
	Action string
	// User is who did it, or said so.
	User string
	// From is where the user came from: an address.
	From string
	// VHost and Name are what it was done to.
	VHost, Name string
	// Detail is what else there is to know, such as a login's mechanism.
	Detail string
	// Refused is why it was not done; "" if it was.
	Refused string
	// Status is the answer's over HTTP.
	Status int
}

// Log takes events. A nil Log takes them and forgets them.
type Log struct{ logger zerolog.Logger }

// New makes a Log that writes to w, whose Write is called by one goroutine at a time.
func New(w io.Writer) *Log {
	return &Log{zerolog.New(zerolog.SyncWriter(w)).With().Timestamp().Logger()}
}

// Record notes an event.
func (l *Log) Record(e Event) {
	if l == nil {
		return
	}
	line := l.logger.Log().Str("action", e.Action).Bool("ok", e.Refused == "")
	for _, field := range [...]struct{ name, value string }{
		{"user", e.User}, {"from", e.From}, {"vhost", e.VHost}, {"name", e.Name}, {"detail", e.Detail}, {"refused", e.Refused},
	} {
		if field.value != "" {
			line = line.Str(field.name, field.value)
		}
	}
	if e.Status != 0 {
		line = line.Int("status", e.Status)
	}
	line.Send()
}

// Handler records what next does that changes something, or that shows everything at once.
func Handler(l *Log, next http.Handler) http.Handler {
	if l == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !audited(r) {
			next.ServeHTTP(w, r)
			return
		}
		answer := &logs.Watched{ResponseWriter: w, Status: http.StatusOK}
		user, _, _ := r.BasicAuth()
		next.ServeHTTP(answer, r.WithContext(context.WithValue(r.Context(), userKey{}, &user)))
		e := Event{Action: "http", User: user, From: host(r.RemoteAddr), Name: r.URL.EscapedPath(), Detail: r.Method, Status: answer.Status}
		if answer.Status >= http.StatusBadRequest {
			e.Refused = http.StatusText(answer.Status)
		}
		l.Record(e)
	})
}

// userKey is where the context of a request that is recorded has the user's name.
type userKey struct{}

// Identify says whose a request has turned out to be, before it is answered. A token or a certificate names its user, whatever name comes with it.
func Identify(r *http.Request, user string) {
	if name, recorded := r.Context().Value(userKey{}).(*string); recorded {
		*name = user
	}
}

// audited reports whether a request is one to remember: not the reading ones, but exports are; not messages. It goes by the places of words in
// the path, for a user or a queue may have any name.
func audited(r *http.Request) bool {
	words := strings.Split(strings.TrimSuffix(strings.TrimPrefix(r.URL.EscapedPath(), "/api/"), "/"), "/")
	first, _ := url.PathUnescape(words[0]) // what is malformed is no route
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		return first == "definitions" || first == "all-configuration"
	case http.MethodPost:
		return len(words) != 4 || !(first == "exchanges" && words[3] == "publish" || first == "queues" && words[3] == "get")
	}
	return r.Method != http.MethodOptions
}

func host(address string) string {
	if h, _, err := net.SplitHostPort(address); err == nil {
		return h
	}
	return address
}
