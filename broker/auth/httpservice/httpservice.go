// Package httpservice is the back end that authenticates and authorises users through an HTTP service, as RabbitMQ does.
//
//  1. Service.Login sends a user's name and password to the service's user path.
//  2. The account's Check sends an access request to one of three further paths.
//  3. The service answers allow, optionally followed by tags, or deny, optionally followed by a reason.
//
// Any other answer grants no access.
package httpservice

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/auth"
)

// Config specifies the service's URLs and how it is called.
type Config struct {
	User, VHost, Resource, Topic string // URLs
	Post                         bool
	Timeout                      time.Duration // of a request
	// Disclose passes the reason after deny on to clients.
	Disclose bool
	// Transport makes the connections. nil: http.DefaultTransport.
	Transport http.RoundTripper
}

// Service is the back end.
type Service struct {
	Config
	client http.Client
}

// answerMax is how long an answer may be, in bytes.
const answerMax = 64 << 10

// redirectsMax is how many redirects are followed, all on the same host.
const redirectsMax = 3

// New returns the back end. It does not connect yet.
func New(c Config) *Service {
	s := &Service{Config: c}
	s.client = http.Client{Transport: c.Transport, Timeout: c.Timeout, CheckRedirect: func(to *http.Request, via []*http.Request) error {
		if first := via[0].URL; to.URL.Host != first.Host || to.URL.Scheme != first.Scheme || len(via) > redirectsMax {
			return errors.New("it redirects, and passwords are not sent on")
		}
		return nil
	}}
	return s
}

// Name implements auth.Backend.
func (s *Service) Name() string { return "http" }

// Login implements auth.Backend.
func (s *Service) Login(ctx context.Context, c *auth.Credentials) (*auth.Account, error) {
	if !c.Vouched && c.Password == "" {
		return nil, auth.ErrRefused
	}
	form := parameters{{"username", c.User}}
	if c.Password != "" {
		form = append(form, [2]string{"password", string(c.Password)})
	}
	if c.VHost != "" {
		form = append(form, [2]string{"vhost", c.VHost})
	}
	tags, err := s.ask(ctx, s.User, form)
	if err != nil {
		return nil, err
	}
	host := ""
	if tcp, is := c.Peer.(*net.TCPAddr); is {
		host = tcp.IP.String()
	}
	shown := tags
	if c.Authenticated { // as in RabbitMQ, a service that only authorises gives no tags
		shown, tags = c.Tags, nil
	}
	return &auth.Account{Name: c.User, Tags: tags, Check: func(ctx context.Context, q auth.Question) error {
		return s.check(ctx, c.User, host, strings.Join(shown, " "), q)
	}}, nil
}

func (s *Service) check(ctx context.Context, user, host, tags string, q auth.Question) error {
	form, path := parameters{{"username", user}, {"vhost", q.VHost}}, s.VHost
	if q.Resource == "" {
		form = append(form, [2]string{"ip", host})
	} else {
		path = s.Resource
		form = append(form, [2]string{"resource", q.Resource}, [2]string{"name", q.Name}, [2]string{"permission", q.Permission})
	}
	form = append(form, [2]string{"tags", tags})
	if q.Resource == "topic" {
		path = s.Topic
		form = append(form, [2]string{"routing_key", q.RoutingKey}, [2]string{"variable_map.username", user}, [2]string{"variable_map.vhost", q.VHost})
	}
	_, err := s.ask(ctx, path, form)
	return err
}

// parameters are those of a request, in their order.
type parameters [][2]string

func (p parameters) encode() string {
	var words []string
	for _, pair := range p {
		words = append(words, pair[0]+"="+url.QueryEscape(pair[1]))
	}
	return strings.Join(words, "&")
}

// ask sends a request and returns the tags after allow. Errors never include the request, which may contain a password.
func (s *Service) ask(ctx context.Context, path string, form parameters) (tags []string, err error) {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	method, address, body := http.MethodGet, path+separator+form.encode(), io.Reader(nil)
	if s.Post {
		method, address, body = http.MethodPost, path, strings.NewReader(form.encode())
	}
	r, err := http.NewRequestWithContext(ctx, method, address, body)
	if err != nil {
		return nil, errors.New("one of the auth_http paths is no URL")
	}
	path = (&url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path}).String() // for errors: user and query may be tokens
	if s.Post {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header["Idempotency-Key"] = nil // net/http then repeats it if a kept-alive connection was closed; no header is sent
	}
	answer, err := s.client.Do(r)
	if err != nil {
		if shown, is := errors.AsType[*url.Error](err); is {
			err = shown.Err
		}
		return nil, fmt.Errorf("%s gives no answer: %w", path, err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(answer.Body, answerMax))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s breaks off: %w", path, err)
	case answer.StatusCode == http.StatusForbidden: // as a failure it would leave connected clients their permissions
		return nil, auth.Refused(path + " answers " + answer.Status)
	case answer.StatusCode != http.StatusOK && answer.StatusCode != http.StatusCreated:
		return nil, fmt.Errorf("%s answers %s", path, answer.Status)
	}
	return s.read(path, string(text))
}

func (s *Service) read(path, text string) (tags []string, err error) {
	words := strings.Fields(text)
	switch {
	case len(words) > 0 && strings.EqualFold(words[0], "allow"):
		return strings.Fields(strings.ToLower(text))[1:], nil
	case len(words) > 1 && strings.EqualFold(words[0], "deny") && s.Disclose:
		return nil, &auth.Denied{Reason: strings.Join(words[1:], " ")}
	case len(words) > 0 && strings.EqualFold(words[0], "deny"):
		return nil, auth.ErrRefused
	}
	text, _, _ = strings.Cut(text, "password") // it may quote the request
	return nil, fmt.Errorf("%s answers neither allow nor deny, but %.40q", path, text)
}
