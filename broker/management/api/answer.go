package api

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// Object is a JSON object.
type Object = map[string]any

// Float is a number that is always encoded with a decimal point, as rates are.
type Float float64

// MarshalJSON implements json.Marshaler.
func (f Float) MarshalJSON() ([]byte, error) {
	text := strconv.FormatFloat(float64(f), 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return []byte(text), nil
}

// Answer is a successful response.
type Answer struct {
	Status   int
	Body     any // nil: none; a *List is sorted, paginated and trimmed first
	Location string
	Download string // file name under which a browser should save it
}

// OK returns a 200 answer with a body.
func OK(body any) (*Answer, error) { return &Answer{Status: http.StatusOK, Body: body}, nil }

// Done returns a 204 answer, or err if it is not nil.
func Done(err error) (*Answer, error) {
	if err != nil {
		return nil, err
	}
	return &Answer{Status: http.StatusNoContent}, nil
}

// Created is like Done, but answers 201 if the object was created.
func Created(created bool, err error) (*Answer, error) {
	if err == nil && created {
		return &Answer{Status: http.StatusCreated}, nil
	}
	return Done(err)
}

// Removed is like Done, but returns ErrNotFound if the object did not exist.
func Removed(existed bool, err error) (*Answer, error) {
	if err == nil && !existed {
		return nil, ErrNotFound
	}
	return Done(err)
}

// Found returns the result of a lookup, or ErrNotFound if it is nil.
func Found[T any](one *T) (*T, error) {
	if one == nil {
		return nil, ErrNotFound
	}
	return one, nil
}

// Failure is an error response.
type Failure struct {
	Status int
	Kind   string
	Reason any
	Body   Object // if not nil, sent instead of Kind and Reason
}

// Error implements error.
func (f *Failure) Error() string { return f.Kind }

// Common failures.
var (
	ErrNotFound = &Failure{Status: http.StatusNotFound, Kind: "Object Not Found", Reason: "Not Found"}
	errHidden   = Missing("Not Found")
	ErrNoVHost  = Missing("vhost_not_found")
	ErrRefused  = Unauthorised("Access refused.")
	ErrSilent   = &Failure{Status: http.StatusServiceUnavailable, Kind: "unavailable", Reason: "a node or a group of queues does not answer: warren doctor says why"}
	ErrInternal = &Failure{Status: http.StatusInternalServerError, Kind: "internal_server_error", Reason: "Internal Server Error"}
	errTooLarge = &Failure{Status: http.StatusRequestEntityTooLarge, Kind: "payload_too_large", Reason: "the request's body is too large"}
	errNotJSON  = BadRequest("not_json")
)

// BadRequest returns a 400 failure.
func BadRequest(reason any) *Failure {
	return &Failure{Status: http.StatusBadRequest, Kind: "bad_request", Reason: reason}
}

// Wrong converts an error to a 400 failure, or to 503 if the metadata store is unavailable. Nil stays nil.
func Wrong(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, meta.ErrUnavailable):
		return Unavailable(err.Error())
	}
	return BadRequest(err.Error())
}

// Missing returns a 404 failure.
func Missing(reason any) *Failure {
	return &Failure{Status: http.StatusNotFound, Kind: "not_found", Reason: reason}
}

// Unauthorised returns a 401 failure.
func Unauthorised(reason string) *Failure {
	return &Failure{Status: http.StatusUnauthorized, Kind: "not_authorised", Reason: reason}
}

// AsFailure converts any error to a failure.
func AsFailure(err error) *Failure {
	var f *Failure
	var pattern *pattern.Error
	var refusal *protocol.Error
	switch {
	case errors.As(err, &f):
		return f
	case errors.As(err, &pattern):
		reason, at := pattern.Describe()
		// RabbitMQ shows Erlang strings as lists of character codes.
		return BadRequest([]any{"invalid_regexp", []rune(pattern.Pattern), []any{[]rune(reason), at}})
	case errors.Is(err, topology.ErrNoVHost):
		return ErrNoVHost
	case errors.As(err, &refusal):
		return Refused(refusal)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return Unavailable("the broker has not answered in time; the request may still take effect")
	}
	return ErrInternal
}

// Refused converts an AMQP error to a failure. The reason does not include the name of the reply code.
func Refused(refusal *protocol.Error) *Failure {
	if topology.IsTransient(refusal) {
		return Unavailable(refusal.Text)
	}
	switch refusal.Code {
	case protocol.CodeAccessRefused:
		return ErrRefused
	case protocol.CodeNotFound:
		return Missing(refusal.Text)
	}
	return BadRequest(refusal.Text)
}

// Send writes the failure. A request without credentials gets an authentication challenge.
func (f *Failure) Send(w http.ResponseWriter) {
	if f.Status == http.StatusUnauthorized && f.Kind == "" {
		w.Header().Set("Www-Authenticate", `Basic realm="RabbitMQ Management"`)
	}
	body := f.Body
	switch {
	case body == nil && f.Kind == "":
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(f.Status)
		return
	case body == nil:
		body = Object{"error": f.Kind, "reason": f.Reason}
	}
	data := encode(body)
	w.Header().Set("Content-Length", strconv.Itoa(len(data))) // a client that is still sending gets the complete response before its body is drained
	sendBody(w, f.Status, "application/json", data)
}

// Stream is a body that is generated while it is sent. It writes the response header itself.
type Stream func(context.Context, http.ResponseWriter)

// Send sends an answer; an error means that nothing was sent.
func (a *Answer) Send(q *Request) error {
	w, r := q.Download(), q.HTTP
	h := w.Header()
	if a.Location != "" {
		h.Set("Location", a.Location)
	}
	if a.Download != "" {
		h.Set("Content-Disposition", "attachment; filename="+a.Download)
	}
	switch body := a.Body.(type) {
	case nil:
		w.WriteHeader(a.Status)
		return nil
	case Stream:
		body(r.Context(), w)
		return nil
	}
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") && r.Method != http.MethodHead && streams.Load() < streamsMany {
		packed := &gzipped{ResponseWriter: w}
		defer packed.close()
		w = packed
	}
	switch body := a.Body.(type) {
	case *List:
		body.of = q
		return body.send(w, a.Status, r.URL.Query())
	case Table:
		sendBody(w, a.Status, "text/csv; charset=utf-8", body.text())
	case Object:
		sendBody(w, a.Status, "application/json", encode(trim(body, readColumns(r.URL.Query()))))
	default:
		sendBody(w, a.Status, "application/json", encode(body))
	}
	return nil
}

// sendBody sends a body in one piece.
func sendBody(w http.ResponseWriter, status int, kind string, data []byte) {
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	_, _ = w.Write(data) // the client may be gone
}

// GzipMin is the size in bytes from which a response is compressed.
const GzipMin = 300

// compressors are reused: each has a megabyte of tables, which cost more to set up than most responses do.
var compressors = sync.Pool{New: func() any {
	z, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return z
}}

// gzipped compresses a response, unless the first write is small, in which case it is the entire body.
type gzipped struct {
	http.ResponseWriter
	status int
	begun  bool
	z      *gzip.Writer // nil: not compressed
}

// WriteHeader implements http.ResponseWriter. The header is delayed until the first write decides on compression.
func (g *gzipped) WriteHeader(status int) { g.status = status }

// Write implements io.Writer.
func (g *gzipped) Write(b []byte) (int, error) {
	if !g.begun {
		g.begin(len(b) >= GzipMin)
	}
	if g.z == nil {
		return g.ResponseWriter.Write(b)
	}
	return g.z.Write(b)
}

func (g *gzipped) begin(pack bool) {
	g.begun = true
	if pack {
		g.Header().Set("Content-Encoding", "gzip")
		g.z = compressors.Get().(*gzip.Writer)
		g.z.Reset(g.ResponseWriter)
	}
	if g.status != 0 {
		g.ResponseWriter.WriteHeader(g.status)
	}
}

func (g *gzipped) close() {
	if !g.begun && g.status != 0 {
		g.begin(false)
	}
	if g.z != nil {
		_ = g.z.Close() // fails only if the client is gone
		compressors.Put(g.z)
	}
}

// Recorder captures a response, for in-process requests.
type Recorder struct {
	Status  int // 0: no response was written
	Headers http.Header
	Body    bytes.Buffer
}

// Header implements http.ResponseWriter.
func (r *Recorder) Header() http.Header {
	if r.Headers == nil {
		r.Headers = http.Header{}
	}
	return r.Headers
}

// WriteHeader implements http.ResponseWriter.
func (r *Recorder) WriteHeader(status int) { r.Status = cmp.Or(r.Status, status) }

// Write implements http.ResponseWriter.
func (r *Recorder) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	return r.Body.Write(b)
}

// Table is a CSV response. The first row has the column names. Numbers are formatted as in JSON.
type Table [][]any

func (t Table) text() []byte {
	var b bytes.Buffer
	out := csv.NewWriter(&b)
	for _, row := range t {
		fields := make([]string, len(row))
		for i, value := range row {
			text, isText := value.(string)
			if !isText {
				text = string(encode(value))
			}
			fields[i] = Inert(text)
		}
		_ = out.Write(fields) // a buffer has no errors
	}
	out.Flush()
	return b.Bytes()
}

// Inert prefixes an apostrophe to a field that a spreadsheet would evaluate as a formula. Any user who may declare a queue chooses its
// name, and another user may open the list of queues.
func Inert(field string) string {
	if field == "" || strings.IndexByte("=+-@\t\r", field[0]) < 0 {
		return field
	}
	if _, err := strconv.ParseFloat(field, 64); err == nil {
		return field
	}
	return "'" + field
}

func bug(format string, values ...any) { panic("api: " + fmt.Sprintf(format, values...)) }
