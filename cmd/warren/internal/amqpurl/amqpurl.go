// Package amqpurl connects to the broker at a URL that a user has typed, and explains the usual mistakes without showing the password.
package amqpurl

import (
	"errors"
	"fmt"
	"net/url"

	amqp "github.com/rabbitmq/amqp091-go"
)

// errForm does not quote the URL: in a malformed one, the password cannot be found and masked.
var errForm = errors.New("the address is not of the form amqp://user:password@host:5672/vhost; " +
	"characters such as %, / and # in a password have to be percent-encoded")

// Check returns an error if text is not the URL of a broker.
func Check(text string) error {
	if u, err := url.Parse(text); err != nil || u.Opaque != "" || u.Scheme != "amqp" && u.Scheme != "amqps" {
		return errForm
	}
	return nil
}

// Redacted returns a URL that has passed Check without its password.
func Redacted(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return "the URL"
	}
	return u.Redacted()
}

// Failed adds the URL, without its password, to an error.
func Failed(text string, err error) error { return fmt.Errorf("%s: %w", Redacted(text), err) }

// Dial opens a connection that the broker lists under the given name.
func Dial(text, name string) (*amqp.Connection, error) {
	if err := Check(text); err != nil {
		return nil, err
	}
	conn, err := amqp.DialConfig(text, amqp.Config{Locale: "en_US", Properties: amqp.Table{"connection_name": name}})
	if failure, is := errors.AsType[*amqp.Error](err); is && !failure.Server && failure.Code == amqp.FrameError {
		err = fmt.Errorf("no AMQP handshake took place. Check the port: it is usually 5672 for amqp and 5671 for amqps (%s)", failure.Reason)
	}
	if err != nil {
		return nil, Failed(text, err)
	}
	return conn, nil
}
