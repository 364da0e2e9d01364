// Package audit records security-relevant actions: logins; changes to users, permissions, policies and other metadata over HTTP; deletions,
// purges and exports.
//
//  1. The code that performs such an action calls Log.Record with an Event once the outcome is known.
//  2. Log writes one timestamped JSON object per line.
//
// It never records a password, a body or a token, and blocks only on its own writer.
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
	// User is the acting user, or the name that the client claimed.
	User string
	// From is the client's address.
	From string
	// VHost and Name identify the object of the action.
	VHost, Name string
	// Detail is additional information, such as a login's mechanism.
	Detail string
	// Refused is why the action was rejected; "" if it succeeded.
	Refused string
	// Status is the HTTP status of the response.
	Status int
}

// Log records events. A nil Log discards them.
type Log struct{ logger zerolog.Logger }

// New makes a Log that writes to w, whose Write is called by one goroutine at a time.
func New(w io.Writer) *Log {
	return &Log{zerolog.New(zerolog.SyncWriter(w)).With().Timestamp().Logger()}
}

// Record writes an event.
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

// Handler records the requests to next that change something or export all definitions.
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

// userKey is the context key of the user name of an audited request.
type userKey struct{}

// Identify sets the authenticated user of a request, before it is answered. A token or certificate determines the user, whatever name was sent with it.
func Identify(r *http.Request, user string) {
	if name, recorded := r.Context().Value(userKey{}).(*string); recorded {
		*name = user
	}
}

// audited reports whether a request is recorded: changes and exports are, other reads and the publishing and getting of messages are not.
// It goes by the position of path segments, since a user or queue may have any name.
func audited(r *http.Request) bool {
	words := strings.Split(strings.TrimSuffix(strings.TrimPrefix(r.URL.EscapedPath(), "/api/"), "/"), "/")
	first, _ := url.PathUnescape(words[0]) // a malformed path matches no route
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
