package management

import (
	"net/http"
	"slices"
	"strconv"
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
