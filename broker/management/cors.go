package management

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Origins are the other sites whose pages may use the API (CORS). The zero value admits none.
type Origins struct {
	// Allowed are origins such as https://tools.example.org. "*" admits all, but not with the credentials that a browser keeps.
	Allowed []string
	// MaxAge is for how many seconds a browser may remember the answer to a preflight request.
	MaxAge int64
}

// admit sets the headers that let the requesting page read the response. The header Allow must have been set.
func (o *Origins) admit(h http.Header, r *http.Request) {
	switch origin := r.Header.Get("Origin"); {
	case origin == "" || origin == "null" || origin == "*":
		return
	case slices.Contains(o.Allowed, origin):
		h.Set("Access-Control-Allow-Origin", origin)
		h.Set("Access-Control-Allow-Credentials", "true")
	case slices.Contains(o.Allowed, "*"):
		h.Set("Access-Control-Allow-Origin", "*")
	default:
		return
	}
	if r.Method != http.MethodOptions {
		return
	}
	h.Set("Access-Control-Allow-Methods", h.Get("Allow"))
	h.Set("Access-Control-Max-Age", strconv.FormatInt(o.MaxAge, 10))
	if asked := r.Header.Get("Access-Control-Request-Headers"); asked != "" {
		h.Set("Access-Control-Allow-Headers", asked)
	}
}

// forged reports whether a page of another site may have made its user's browser send a change, with the credentials that the browser keeps.
func (o *Origins) forged(r *http.Request) bool {
	site, origin := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin")
	switch {
	case r.Method != http.MethodPost || needsPreflight(r), site == "same-origin" || site == "none":
		return false
	case site == "" && (origin == "" || isSameHost(origin, r)): // browsers name the site only to HTTPS and loopback
		return false
	}
	return origin == "null" || !slices.Contains(o.Allowed, origin)
}

// needsPreflight reports whether a browser asks before it sends this POST to another site, as it does for PUT and DELETE.
func needsPreflight(r *http.Request) bool {
	kind, _, _ := strings.Cut(strings.ToLower(r.Header.Get("Content-Type")), ";")
	simple := []string{"", "text/plain", "application/x-www-form-urlencoded", "multipart/form-data"}
	return !slices.Contains(simple, strings.TrimSpace(kind)) || r.Header.Get("X-Warren-Page") != ""
}

// isSameHost reports whether an origin has the host that a request, or its proxy, was sent to.
func isSameHost(origin string, r *http.Request) bool {
	u, err := url.Parse(origin)
	return err == nil && u.Host != "" && (u.Host == r.Host || u.Host == r.Header.Get("X-Forwarded-Host"))
}
