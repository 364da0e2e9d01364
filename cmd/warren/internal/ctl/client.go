package ctl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// client sends HTTP requests to a broker.
type client struct {
	base      string // such as http://127.0.0.1:15672
	user      *url.Userinfo
	local     bool // over the socket, where no credentials are needed
	typed     bool // base comes from the user, and may have a wrong port or path
	http      http.Client
	nodeName  string
	relayTo   string // the target node, if requests are relayed to it
	notDirect error  // why the target could not be reached directly, if that was tried
	lost      error  // why no node can be reached
}

// defaultTimeout is the default timeout of a command.
const defaultTimeout = 60 * time.Second

// variableURL is the environment variable with the broker's URL, used if no option specifies one.
const variableURL = "WARREN_URL"

func (i *Invocation) environmentURL() string {
	if i.Local {
		return ""
	}
	return i.Getenv(variableURL)
}

// connect finds the broker: by --url, by the environment variable, or over the local socket.
func connect(c *call) (*client, error) {
	timeout, address := duration(c.seconds()), cmp.Or(c.more["url"], c.environmentURL())
	if c.cmd.offline {
		return nil, nil
	}
	if address != "" {
		return newClient(address, timeout, map[string]string{})
	}
	home := socketClient(c.Socket, timeout)
	if c.options.node == "" && c.Node != "" && home.isOtherThan(c.Node) {
		c.options.node = c.Node
	}
	if c.options.node == "" {
		return home, nil
	}
	return c.aim(home, timeout), nil
}

// errAddress does not quote the address, which may hold a password.
var errAddress = fail(exitUsage, "the address is not of the form http://user:password@host:15672")

// newClient returns a TCP client for an address such as http://user:password@host:15672. The query may name the files for TLS that
// rabbitmqadmin's options, flags, do not.
func newClient(address string, timeout time.Duration, flags map[string]string) (*client, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errAddress
	}
	cl := &client{base: u.Scheme + "://" + u.Host + strings.TrimSuffix(u.Path, "/"), typed: true, user: u.User}
	cl.http = http.Client{Timeout: timeout, CheckRedirect: sameRequest}
	if cl.user == nil && u.Query().Get("certfile") == "" { // otherwise the certificate names the user
		cl.user = url.UserPassword("guest", "guest")
	}
	fillOptions(flags, map[string]string{"cacertfile": "ca", "certfile": "cert", "keyfile": "key"}, u.Query().Get)
	return cl, cl.secure(flags)
}

// socketClient returns a client that uses a unix socket.
func socketClient(path string, timeout time.Duration) *client {
	cl := dialingClient(func(ctx context.Context) (net.Conn, error) {
		if path == "" {
			return nil, os.ErrNotExist
		}
		return nodes.Dial(ctx, path)
	}, timeout)
	cl.local = true
	return cl
}

// dialingClient returns a client whose connections come from dial and need no credentials.
func dialingClient(dial func(context.Context) (net.Conn, error), timeout time.Duration) *client {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	return &client{base: "http://local", http: http.Client{Timeout: timeout, Transport: transport, CheckRedirect: sameRequest}}
}

// redirectsMax is how many redirects are followed.
const redirectsMax = 10

// sameRequest follows a redirect only if it keeps the method and the path. Otherwise a DELETE could become a GET that succeeds, or delete
// another object when a path with an empty name is cleaned.
func sameRequest(r *http.Request, before []*http.Request) error {
	first := before[0]
	if len(before) >= redirectsMax || r.Method != first.Method || !strings.HasSuffix(r.URL.EscapedPath(), first.URL.EscapedPath()) {
		return http.ErrUseLastResponse
	}
	return nil
}

// refusal is a response with a status other than 2xx.
type refusal struct {
	status        int
	title, reason string
	body          []byte
}

func (r *refusal) Error() string {
	if r.reason == "" {
		return fmt.Sprintf("the broker answers %d %s", r.status, http.StatusText(r.status))
	}
	return r.reason
}

// status returns the HTTP status of a refusal, or 0 for any other error.
func status(err error) int {
	if r, is := errors.AsType[*refusal](err); is {
		return r.status
	}
	return 0
}

// ifMissing replaces a 404 refusal with instead.
func ifMissing(err, instead error) error {
	if status(err) == http.StatusNotFound {
		return instead
	}
	return err
}

// bodyMax limits how much of a response is read.
const bodyMax = 1 << 30

// do sends a request and decodes the response into out, unless out is nil. A json.RawMessage receives the body unchanged.
func (cl *client) do(method, path string, in, out any, headers ...string) error {
	var body io.Reader
	switch in := in.(type) {
	case nil:
	case []byte:
		body = bytes.NewReader(in)
	default:
		if !utf8.ValidString(fmt.Sprint(in)) { // JSON would replace the bytes, and make another password or pattern of it
			return fail(exitUsage, "an argument is not UTF-8")
		}
		text, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(text)
	}
	answer, err := cl.send(method, path, body, headers...)
	if err != nil {
		return err
	}
	defer answer.Close()
	text, err := io.ReadAll(io.LimitReader(answer, bodyMax))
	if err != nil {
		return cl.unreachable(err)
	}
	if raw, ok := out.(*json.RawMessage); ok {
		*raw = text
		return nil
	}
	if out == nil || len(text) == 0 {
		return nil
	}
	return decode(text, out)
}

// decode parses JSON, keeping numbers as json.Number.
func decode(text []byte, out any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(out)
}

// stream sends a body of any length and returns the response body, which may also have any length. There is no timeout.
func (cl *client) stream(method, path string, body io.Reader) (io.ReadCloser, error) {
	patient := *cl
	patient.http.Timeout = 0
	return patient.send(method, path, body, "Content-Type", "application/x-ndjson")
}

// send sends a request and returns the response body, or an error if the status is not 2xx.
func (cl *client) send(method, path string, body io.Reader, headers ...string) (io.ReadCloser, error) {
	if cl.lost != nil {
		return nil, cl.lost
	}
	r, err := http.NewRequestWithContext(context.Background(), method, cl.base+path, body)
	if err != nil {
		return nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if cl.relayTo != "" {
		r.Header.Set("X-Warren-Node", cl.relayTo)
	}
	if cl.user != nil {
		password, _ := cl.user.Password()
		r.SetBasicAuth(cl.user.Username(), password)
	}
	answer, err := cl.http.Do(r)
	if err != nil {
		return nil, cl.unreachable(err)
	}
	return cl.bodyOf(answer)
}

// Errors for an address at which something other than the API answers.
var (
	errNoAPI   = errors.New("the management API is not there. Check the port, usually 15672; the only path to give is management.path_prefix, without /api")
	errWebPage = errors.New("a web page answers in place of the management API. Check the address, and any proxy that asks for its own login")
)

// bodyOf returns the body of a successful response of the API. It closes any other.
func (cl *client) bodyOf(answer *http.Response) (io.ReadCloser, error) {
	page := answer.StatusCode == http.StatusOK && answer.ContentLength != 0 && strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html")
	if answer.StatusCode/100 == 2 && !page {
		return answer.Body, nil
	}
	defer answer.Body.Close()
	if page {
		return nil, cl.unreachable(errWebPage)
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, bodyMax))
	if err != nil {
		return nil, cl.unreachable(err)
	}
	if answer.StatusCode == http.StatusNotFound && cl.typed {
		if err := cl.checkBase(); err != nil {
			return nil, err
		}
	}
	return nil, refused(answer.StatusCode, text)
}

// checkBase fails if the API is not at the client's address. Commands would take its 404 for an empty list, or for an object that is already deleted.
func (cl *client) checkBase() error {
	probe := *cl
	probe.typed, probe.relayTo = false, ""
	err := probe.get(api("whoami"), nil)
	if unauthorised(err) { // so it is there
		return nil
	}
	return ifMissing(err, cl.unreachable(errNoAPI))
}

// unauthorised reports whether a request was answered with 401.
func unauthorised(err error) bool {
	f, is := errors.AsType[*failure](err)
	return is && f.code == exitData
}

func refused(code int, text []byte) error {
	r := &refusal{status: code, body: text}
	var body struct {
		Error  string
		Reason any
	}
	if json.Unmarshal(text, &body) == nil {
		if s := new(stopped); body.Error == "stopped" && json.Unmarshal(text, s) == nil {
			return s
		}
		r.title = body.Error
		switch reason := body.Reason.(type) {
		case string:
			r.reason = reason
		case nil:
		default:
			r.reason = readable(reason)
		}
	}
	if code == http.StatusUnauthorized {
		if r.reason == "Not_Authorized" {
			r.reason += ": the broker refuses this user and password"
		}
		return fail(exitData, "%s", cmp.Or(r.reason, "the broker wants other credentials"))
	}
	return r
}

// readable converts a structured error reason to text. For an invalid pattern, the API sends strings as lists of character codes.
func readable(reason any) string {
	if list, _ := reason.([]any); len(list) == 3 && list[0] == "invalid_regexp" {
		if what, _ := list[2].([]any); len(what) == 2 {
			return fmt.Sprintf("invalid regular expression %q: %s, after %v characters", characters(list[1]), characters(what[0]), what[1])
		}
	}
	again, _ := json.Marshal(reason) // it was decoded from JSON
	return string(again)
}

// characters converts a string, or a list of character codes, to a string.
func characters(value any) string {
	if text, is := value.(string); is {
		return text
	}
	list, _ := value.([]any)
	var text strings.Builder
	for _, one := range list {
		n, _ := one.(float64)
		text.WriteRune(rune(n))
	}
	return text.String()
}

// unreachable converts a transport error to a failure with an explanation.
func (cl *client) unreachable(err error) error {
	if timeout, is := errors.AsType[net.Error](err); is && timeout.Timeout() {
		return fail(exitTempfail, "the operation timed out")
	}
	if inner, is := errors.AsType[*url.Error](err); is {
		err = inner.Err
	}
	if cl.local {
		return &failure{code: exitUnavailable, plain: true, cause: err, text: fmt.Sprintf("Error: unable to perform an operation on the local node: %v\n\n"+
			"Is it running, and are you the same user or root? If its data is elsewhere: --data-dir or WARREN_DATA_DIR. To reach another one: --url or %s", err, variableURL)}
	}
	return &failure{code: exitUnavailable, text: fmt.Sprintf("Error: unable to perform an operation on %s: %v", cl.base, err), plain: true, cause: err}
}

// get sends a GET request.
func (cl *client) get(path string, out any) error { return cl.do(http.MethodGet, path, nil, out) }

// put sends a PUT request.
func (cl *client) put(path string, in any) error { return cl.do(http.MethodPut, path, in, nil) }

// remove sends a DELETE request.
func (cl *client) remove(path string, headers ...string) error {
	return cl.do(http.MethodDelete, path, nil, nil, headers...)
}

// api builds an API path from segments.
func api(words ...string) string { return "/api/" + strings.Join(each(words, segment), "/") }

// segment escapes a name for a path, including "." and "..", which would otherwise be resolved.
func segment(name string) string {
	if name == "." || name == ".." {
		return strings.Repeat("%2E", len(name))
	}
	return url.PathEscape(name)
}

// answering is a precondition for commands that need the target node to answer.
func answering(c *call) error {
	_, err := c.node()
	return err
}

// node returns the name of the node that answers, and checks that it is the target node.
func (c *call) node() (string, error) {
	if c.client.nodeName == "" {
		var o struct{ Node string }
		if err := c.client.get(api("overview"), &o); err != nil {
			if c.client.relayTo != "" && status(err) == http.StatusServiceUnavailable {
				err = failPlain(exitUnavailable, "Error: unable to perform an operation on node '%s': %v", c.client.relayTo, err)
			}
			return "", err
		}
		c.client.nodeName = o.Node
	}
	name := c.client.nodeName
	if wanted := c.options.node; wanted != "" && !called(name, wanted) && !c.client.isAlias(wanted, name) {
		return "", failPlain(exitUnavailable, "Error: unable to perform an operation on node '%s': the node here is '%s'; "+
			"give the address of the other one to --url or %s", wanted, name, variableURL)
	}
	return name, nil
}
