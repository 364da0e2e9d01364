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
)

// client asks a broker over HTTP.
type client struct {
	base      string // such as http://127.0.0.1:15672
	user      *url.Userinfo
	local     bool // over the socket, where no credentials are needed
	http      http.Client
	nodeName  string
	relayTo   string // the node that is meant, if it is not the one that is asked
	notDirect error  // why that one is not asked itself, if that was tried
	lost      error  // why there is nobody to ask
}

// defaultTimeout is how long a command may take.
const defaultTimeout = 60 * time.Second

// variableURL names the broker if nothing else does.
const variableURL = "WARREN_URL"

// connect finds the broker: by --url, by the variable, over the local socket.
func connect(c *call) (*client, error) {
	timeout, address := duration(c.seconds()), cmp.Or(c.more["url"], c.Getenv(variableURL))
	if c.cmd.offline {
		return nil, nil
	}
	if address != "" {
		return newClient(address, timeout)
	}
	home := socketClient(c.Socket, timeout)
	if c.options.node == "" {
		return home, nil
	}
	return c.aim(home, timeout), nil
}

// newClient asks over TCP: http://user:password@host:15672.
func newClient(address string, timeout time.Duration) (*client, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fail(exitUsage, "the address is not of the form http://user:password@host:15672")
	}
	cl := &client{base: u.Scheme + "://" + u.Host + strings.TrimSuffix(u.Path, "/"), user: u.User, http: http.Client{Timeout: timeout, CheckRedirect: sameRequest}}
	if cl.user == nil {
		cl.user = url.UserPassword("guest", "guest")
	}
	return cl, nil
}

// socketClient asks over a unix socket.
func socketClient(path string, timeout time.Duration) *client {
	cl := dialingClient(func(ctx context.Context) (net.Conn, error) {
		if path == "" {
			return nil, os.ErrNotExist
		}
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	}, timeout)
	cl.local = true
	return cl
}

// dialingClient asks over connections that need no credentials.
func dialingClient(dial func(context.Context) (net.Conn, error), timeout time.Duration) *client {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	return &client{base: "http://local", http: http.Client{Timeout: timeout, Transport: transport, CheckRedirect: sameRequest}}
}

// redirectsMax is how many redirections are followed.
const redirectsMax = 10

// sameRequest follows a redirection only if it does the same elsewhere. Otherwise a DELETE becomes a GET that succeeds, or, where a path with
// an empty name is cleaned, deletes something else.
func sameRequest(r *http.Request, before []*http.Request) error {
	first := before[0]
	if len(before) >= redirectsMax || r.Method != first.Method || !strings.HasSuffix(r.URL.EscapedPath(), first.URL.EscapedPath()) {
		return http.ErrUseLastResponse
	}
	return nil
}

// refusal is an answer that is none of 2xx.
type refusal struct {
	status        int
	title, reason string
}

func (r *refusal) Error() string {
	if r.reason == "" {
		return fmt.Sprintf("the broker answers %d %s", r.status, http.StatusText(r.status))
	}
	return r.reason
}

// status returns the status of a refusal, 0 of anything else.
func status(err error) int {
	if r, is := errors.AsType[*refusal](err); is {
		return r.status
	}
	return 0
}

// ifMissing gives instead in place of an answer that there is no such thing.
func ifMissing(err, instead error) error {
	if status(err) == http.StatusNotFound {
		return instead
	}
	return err
}

// bodyMax bounds what is read of an answer.
const bodyMax = 1 << 30

// do asks. What comes back is decoded into out, if there is one; a json.RawMessage takes it as it is.
func (cl *client) do(method, path string, in, out any, headers ...string) error {
	var body io.Reader
	switch in := in.(type) {
	case nil:
	case []byte:
		body = bytes.NewReader(in)
	default:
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

// decode reads JSON, and leaves its numbers as they are written.
func decode(text []byte, out any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(out)
}

// stream sends a body of any length, and gives the answer, which may have any length too. There is no limit of time.
func (cl *client) stream(method, path string, body io.Reader) (io.ReadCloser, error) {
	patient := *cl
	patient.http.Timeout = 0
	return patient.send(method, path, body, "Content-Type", "application/x-ndjson")
}

// send sends a request, and gives the body of the answer unless that is a refusal.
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
	if answer.StatusCode/100 == 2 {
		return answer.Body, nil
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, bodyMax))
	if err != nil {
		return nil, cl.unreachable(err)
	}
	return nil, refused(answer.StatusCode, text)
}

func refused(code int, text []byte) error {
	r := &refusal{status: code}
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
		return fail(exitData, "%s", cmp.Or(r.reason, "the broker wants other credentials"))
	}
	return r
}

// readable makes a text of a reason that the API gives as a list: what is wrong with a pattern, in it as numbers of characters.
func readable(reason any) string {
	if list, _ := reason.([]any); len(list) == 3 && list[0] == "invalid_regexp" {
		if what, _ := list[2].([]any); len(what) == 2 {
			return fmt.Sprintf("invalid regular expression %q: %s, after %v characters", characters(list[1]), characters(what[0]), what[1])
		}
	}
	again, _ := json.Marshal(reason) // it was JSON
	return string(again)
}

// characters is a text that may be a list of its characters' numbers.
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

// unreachable explains that nobody answers.
func (cl *client) unreachable(err error) error {
	if timeout, is := errors.AsType[net.Error](err); is && timeout.Timeout() {
		return fail(exitTempfail, "the operation timed out")
	}
	if inner, is := errors.AsType[*url.Error](err); is {
		err = inner.Err
	}
	if cl.local {
		return failPlain(exitUnavailable, "Error: unable to perform an operation on the local node: %v\n\n"+
			"Is it running, and are you the same user or root? If its data is elsewhere: --data-dir or WARREN_DATA_DIR. To reach another one: --url or %s", err, variableURL)
	}
	return &failure{code: exitUnavailable, text: fmt.Sprintf("Error: unable to perform an operation on %s: %v", cl.base, err), plain: true, cause: err}
}

// get asks for something.
func (cl *client) get(path string, out any) error { return cl.do(http.MethodGet, path, nil, out) }

// put sets something.
func (cl *client) put(path string, in any) error { return cl.do(http.MethodPut, path, in, nil) }

// remove deletes something.
func (cl *client) remove(path string, headers ...string) error {
	return cl.do(http.MethodDelete, path, nil, nil, headers...)
}

// api makes a path of words.
func api(words ...string) string { return "/api/" + strings.Join(each(words, segment), "/") }

// segment is a name as a part of a path, in which . and .. would be steps.
func segment(name string) string {
	if name == "." || name == ".." {
		return strings.Repeat("%2E", len(name))
	}
	return url.PathEscape(name)
}

// answering is for commands that need the node that is meant to answer.
func answering(c *call) error {
	_, err := c.node()
	return err
}

// node returns the name of the node that answers, and checks that it is the one that is meant.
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
	if wanted := c.options.node; wanted != "" && !called(name, wanted) {
		return "", failPlain(exitUnavailable, "Error: unable to perform an operation on node '%s': the node here is '%s'; "+
			"give the address of the other one to --url or %s", wanted, name, variableURL)
	}
	return name, nil
}
