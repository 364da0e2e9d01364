// Package talk is warren send and warren receive: messages to and from a queue of any broker that speaks AMQP 0-9-1, for scripts and for
// a first look.
package talk

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/mattn/go-isatty"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/cmd/warren/internal/amqpurl"
)

// defaultURL is a broker on this machine, with the default user.
const defaultURL = "amqp://guest:guest@127.0.0.1:5672/"

// options are the flags and the other arguments.
type options struct {
	*pflag.FlagSet
	url   string
	usage string
}

func newOptions(name, usage string) *options {
	o := &options{FlagSet: pflag.NewFlagSet(name, pflag.ContinueOnError), usage: usage}
	o.SetOutput(os.Stdout)
	o.Usage = func() { fmt.Fprintf(os.Stdout, "usage: %s\n\n%s", o.usage, o.FlagUsages()) }
	o.StringVar(&o.url, "url", defaultURL, "the broker, its user, password and vhost")
	return o
}

// parse reads the arguments, and returns those that are not flags: the queue first, and no more than most.
func (o *options) parse(args []string, most int) ([]string, error) {
	if err := o.Parse(args); err != nil {
		return nil, err
	}
	if n := o.NArg(); n == 0 || n > most {
		return nil, fmt.Errorf("usage: %s", o.usage)
	}
	if o.Arg(0) == "" { // the broker would generate a name
		return nil, errors.New("the name of the queue is empty")
	}
	return o.Args(), nil
}

// session is a connection with a channel.
type session struct {
	*amqp.Connection
	channel *amqp.Channel
	reason  func() *amqp.Error // why the channel was closed; it waits until it is
}

func (o *options) dial() (*session, error) {
	conn, err := amqpurl.Dial(o.url, "warren "+o.Name())
	if err != nil {
		return nil, err
	}
	s := &session{Connection: conn}
	if err := s.openChannel(); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return s, nil
}

func (s *session) openChannel() (err error) {
	if s.channel, err = s.Channel(); err == nil {
		closed := s.channel.NotifyClose(make(chan *amqp.Error, 1))
		s.reason = sync.OnceValue(func() *amqp.Error { return <-closed })
	}
	return err
}

// open checks that the queue exists. If make is set, it declares a missing queue as durable.
func (s *session) open(queue string, make bool) error {
	_, err := s.channel.QueueDeclarePassive(queue, true, false, false, false, nil)
	if refusal, is := errors.AsType[*amqp.Error](err); !is || refusal.Code != amqp.NotFound || strings.Contains(refusal.Reason, "timeout") { // with a timeout, it exists but does not answer
		return err
	}
	if !make {
		return fmt.Errorf("there is no queue %q", queue)
	}
	if err := s.openChannel(); err != nil { // the refusal has closed the previous channel
		return err
	}
	if _, err = s.channel.QueueDeclare(queue, true, false, false, false, nil); err == nil {
		fmt.Fprintf(os.Stderr, "there was no queue %q: it is there now, durable\n", queue)
	}
	return err
}

// lost returns the cause of a failure: err, unless the broker has closed the channel with a reason.
func (s *session) lost(err error) error {
	if err != nil && s.channel.IsClosed() && s.reason() != nil {
		return s.reason()
	}
	return err
}

// isTerminal reports whether a file is a terminal.
func isTerminal(f *os.File) bool { return isatty.IsTerminal(f.Fd()) }
