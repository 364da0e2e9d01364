// Package api has what all routes of the HTTP API share: requests, authorisation and responses. It knows nothing about the individual resources.
//
//  1. Router.Find returns the route for a path. The route specifies an access level (Need), which Request.Authorise enforces.
//  2. A handler reads the body (Request.Body), and returns an Answer or a Failure.
//  3. Answer.Send sorts and paginates a List and trims it to the requested columns. Objects are built as they are written.
package api

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
)

// Request is an API request being handled.
type Request struct {
	HTTP      *http.Request
	Writer    http.ResponseWriter // for deadlines and headers: handlers write no body
	Values    map[string]string   // the path's variables
	Catalog   *topology.Catalog
	Principal auth.Principal
	Actor     topology.Actor  // who makes the changes: normally the principal
	BodyMax   int64           // maximum body size in bytes; 0: the route's own limit
	Budgets   *limits.Budgets // nil: unlimited memory
	Handovers *Handovers
	handsOver bool
	building  bool // its list has a build slot
	claims    []func()
	received  progress
	sent      progress
}

// Context returns the request's context, which names the user as the author of changes.
func (q *Request) Context() context.Context {
	return topology.By(q.HTTP.Context(), q.Principal.Name())
}

// Act calls do, an Editor operation, with the request's actor.
func (q *Request) Act(do func(by topology.Actor) error) error {
	if p, is := q.Actor.(auth.Principal); is {
		return p.Act(do)
	}
	return do(q.Actor)
}

// Peer returns the client's address.
func (q *Request) Peer() net.Addr {
	host, port, err := net.SplitHostPort(q.HTTP.RemoteAddr)
	if err != nil {
		return &net.TCPAddr{}
	}
	n, _ := strconv.Atoi(port)
	return &net.TCPAddr{IP: net.ParseIP(host), Port: n}
}

// Timeouts for reading a request and for writing a response. Progress renews them: see Upload and Download.
const (
	ReadTime  = 2 * time.Minute
	WriteTime = 5 * time.Minute
)

var errNotUTF8 = errors.New("not UTF-8")

// Decode parses JSON, keeping numbers as json.Number.
func Decode(data []byte) (value any, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("more than one value")
	}
	if !jsontext.Value(data).IsValid(jsontext.AllowDuplicateNames(true)) { // the decoder has silently replaced stray bytes or half a surrogate pair
		return nil, errNotUTF8
	}
	return value, nil
}

// Body parses the body as a JSON object, which must have the needed keys. An empty body and null count as an empty object.
func (q *Request) Body(needed ...string) (Object, error) {
	data, err := q.Raw(BodyMax)
	if err != nil {
		return nil, err
	}
	var value any
	if len(bytes.TrimSpace(data)) > 0 {
		if value, err = Decode(data); err != nil {
			return nil, errNotJSON
		}
	}
	body, isObject := value.(Object)
	switch _, isText := value.(string); {
	case isText:
		return nil, BadRequest("invalid payload: the request body JSON-decoded to a string. Is the input doubly-JSON-encoded?")
	case value == nil:
		body = Object{}
	case !isObject:
		return nil, errNotJSON
	}
	var absent []string
	for _, key := range needed {
		if _, given := body[key]; !given {
			absent = append(absent, "{key_missing,"+key+"}")
		}
	}
	if len(absent) > 0 {
		return nil, BadRequest(erlang.List(absent))
	}
	return body, nil
}

// Flag reads a boolean, which may also be the string "true" or "false". A missing key is false.
func Flag(body Object, key string) (bool, error) {
	switch value, given := body[key]; {
	case value == true, value == "true":
		return true, nil
	case value == false, value == "false", !given:
		return false, nil
	}
	return false, BadRequest([]any{"not_boolean", body[key]})
}

// Text reads a string. A missing key yields otherwise.
func Text(body Object, key, otherwise string) (string, error) {
	switch v := body[key].(type) {
	case nil:
		return otherwise, nil
	case string:
		return v, nil
	}
	return "", BadRequest([]any{"not_string", key})
}

// Shown formats a value that should have been a string, for an error message: a string as it is, anything else as JSON.
func Shown(value any) string {
	if text, is := value.(string); is {
		return text
	}
	text, _ := json.Marshal(value) // it was decoded from JSON
	return string(text)
}

// OrNone reads an optional object. Null counts as none, and so does an empty list, which is how Erlang encodes an empty object.
func OrNone(value any) (o Object, ok bool) {
	if list, isList := value.([]any); isList {
		return nil, len(list) == 0
	}
	o, ok = value.(Object)
	return o, ok || value == nil
}

// escapes matches the escapes in a query, and the characters that should have been escaped.
var escapes = regexp.MustCompile(`%[[:xdigit:]]{2}|[%;]`)

// Escaped escapes semicolons and stray percent signs in a query. Otherwise Go would drop the parameter, and a list would lose its filter.
func Escaped(query string) string {
	return escapes.ReplaceAllStringFunc(query, func(found string) string {
		if len(found) == 1 {
			return url.QueryEscape(found)
		}
		return found
	})
}

// Asked reports whether a query parameter is "true".
func (q *Request) Asked(name string) bool { return q.HTTP.URL.Query().Get(name) == "true" }

// Condition is Asked for a parameter that guards a deletion. It also takes True and 1, which is how Python and PHP write a boolean.
func (q *Request) Condition(name string) bool {
	on, _ := strconv.ParseBool(q.HTTP.URL.Query().Get(name)) // false if it is missing
	return on
}

// Integer reads a JSON number without a fraction.
func Integer(value any) (int64, bool) {
	n, _ := value.(json.Number)
	i, err := n.Int64()
	return i, err == nil
}

// Lenient reads an integer as leniently as RabbitMQ does for scripts: it may be a string, and a fraction is truncated.
func Lenient(value any) (int64, error) {
	switch v := value.(type) {
	case string:
		if i, err := strconv.ParseInt(v, 10, 64); err == nil {
			return i, nil
		}
	case json.Number:
		if i, err := v.Int64(); err == nil {
			return i, nil
		}
		if f, err := v.Float64(); err == nil && f > -1<<53 && f < 1<<53 {
			return int64(f), nil
		}
	}
	return 0, BadRequest([]any{"not_integer", value})
}

// DefaultExchange is the name of the nameless default exchange in paths.
const DefaultExchange = "amq.default"

// ExchangeName converts an exchange name in a path to the real name.
func ExchangeName(inPath string) string {
	if inPath == DefaultExchange {
		return ""
	}
	return inPath
}

// Exchange finds the exchange of the path.
func (q *Request) Exchange() (*topology.Exchange, error) {
	return Found(q.Catalog.VHost(q.Values["vhost"]).Exchange(ExchangeName(q.Values["name"])))
}

// Queue finds the queue of the path.
func (q *Request) Queue() (*topology.Queue, error) {
	return Found(q.Catalog.VHost(q.Values["vhost"]).Queue(q.Values["name"]))
}
