// Package api owns what all routes of the HTTP API have in common: requests, who may make them, and answers. It knows nothing of what they
// are about.
//
//  1. Router.Find gives the route of a path; the route says what its user must be (Need), which Request.Authorise demands.
//  2. A handler reads the body (Request.Body), and gives an Answer or a Failure.
//  3. Answer.Send sorts a List, cuts it into pages and trims it to columns; objects are made as they are written.
package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
)

// Request is a request on its way to an answer.
type Request struct {
	HTTP      *http.Request
	Writer    http.ResponseWriter // for deadlines and headers: handlers write no body
	Values    map[string]string   // of the variables in the path
	Catalog   *topology.Catalog
	Principal auth.Principal
	Actor     topology.Actor  // whom changes are made by: the principal
	BodyMax   int64           // the largest body there may be, in bytes. 0: as large as its route takes
	Budgets   *limits.Budgets // nil: there is any amount of memory
	claims    []func()
}

// Context is that of the request, and says who makes its changes.
func (q *Request) Context() context.Context {
	return topology.By(q.HTTP.Context(), q.Principal.Name())
}

// Act has an Editor do something as whoever makes the changes.
func (q *Request) Act(do func(by topology.Actor) error) error {
	if p, is := q.Actor.(auth.Principal); is {
		return p.Act(do)
	}
	return do(q.Actor)
}

// Peer is where the request comes from.
func (q *Request) Peer() net.Addr {
	host, port, err := net.SplitHostPort(q.HTTP.RemoteAddr)
	if err != nil {
		return &net.TCPAddr{}
	}
	n, _ := strconv.Atoi(port)
	return &net.TCPAddr{IP: net.ParseIP(host), Port: n}
}

// How long a request has to arrive, and an answer to leave.
const (
	ReadTime  = 2 * time.Minute
	WriteTime = 5 * time.Minute
)

var errNotUTF8 = errors.New("not UTF-8")

// Decode reads JSON with its numbers as they are.
func Decode(data []byte) (value any, err error) {
	if !utf8.Valid(data) {
		return nil, errNotUTF8 // the decoder would make something of it
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("more than one value")
	}
	if hasHalfPair(data) {
		return nil, errNotUTF8
	}
	return value, nil
}

// hasHalfPair reports whether well-formed JSON escapes half of a surrogate pair without the other, of which the decoder makes U+FFFD.
func hasHalfPair(data []byte) bool {
	for at := bytes.IndexByte(data, '\\'); at >= 0; at = bytes.IndexByte(data, '\\') {
		first, rest := escaped(data[at:])
		if utf16.IsSurrogate(first) {
			var second rune
			if second, rest = escaped(rest); utf16.DecodeRune(first, second) == utf8.RuneError {
				return true
			}
		}
		data = rest
	}
	return false
}

// escaped returns the number of an escape \uXXXX that a text begins with, and what follows. Anything else is 0, and two octets long.
func escaped(data []byte) (code rune, rest []byte) {
	digits, is := bytes.CutPrefix(data, []byte(`\u`))
	if !is {
		return 0, data[min(2, len(data)):]
	}
	n, _ := strconv.ParseUint(string(digits[:4]), 16, 16) // the decoder has checked them
	return rune(n), digits[4:]
}

// Body reads the object in the body; nothing and null stand for an empty one. needed keys must be there.
func (q *Request) Body(needed ...string) (Object, error) {
	data, err := q.Raw(BodyMax)
	if err != nil {
		return nil, err
	}
	var value any
	if len(bytes.TrimSpace(data)) > 0 {
		if value, err = Decode(data); err != nil {
			return nil, errIrregular
		}
	}
	body, isObject := value.(Object)
	switch _, isText := value.(string); {
	case isText:
		return nil, BadRequest("invalid payload: the request body JSON-decoded to a string. Is the input doubly-JSON-encoded?")
	case value == nil:
		body = Object{}
	case !isObject:
		return nil, errIrregular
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

// Flag reads a boolean, also one in words; what is absent is false.
func Flag(body Object, key string) (bool, error) {
	switch value, given := body[key]; {
	case value == true, value == "true":
		return true, nil
	case value == false, value == "false", !given:
		return false, nil
	}
	return false, BadRequest([]any{"not_boolean", body[key]})
}

// Text reads a string; what is absent is the default.
func Text(body Object, key, otherwise string) (string, error) {
	switch v := body[key].(type) {
	case nil:
		return otherwise, nil
	case string:
		return v, nil
	}
	return "", BadRequest([]any{"not_string", key})
}

// OrNone reads an object. Null stands for none, and so does an empty list, which is how Erlang writes an empty object.
func OrNone(value any) (o Object, ok bool) {
	if list, isList := value.([]any); isList {
		return nil, len(list) == 0
	}
	o, ok = value.(Object)
	return o, ok || value == nil
}

// escapes finds the escapes in a query, and the characters that should have been one.
var escapes = regexp.MustCompile(`%[[:xdigit:]]{2}|[%;]`)

// Escaped lets a semicolon or a stray percent sign in a query stand for itself. Go would drop the parameter, and a list its filter.
func Escaped(query string) string {
	return escapes.ReplaceAllStringFunc(query, func(found string) string {
		if len(found) == 1 {
			return url.QueryEscape(found)
		}
		return found
	})
}

// Asked reports whether a question in the query is answered with true.
func (q *Request) Asked(name string) bool { return q.HTTP.URL.Query().Get(name) == "true" }

// Integer reads a JSON number without a fraction.
func Integer(value any) (int64, bool) {
	n, _ := value.(json.Number)
	i, err := n.Int64()
	return i, err == nil
}

// Lenient reads an integer as RabbitMQ does where scripts write it: it may be text, and a fraction is cut off.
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

// DefaultExchange is how paths name the exchange without a name.
const DefaultExchange = "amq.default"

// ExchangeName is the name of an exchange in a path.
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
