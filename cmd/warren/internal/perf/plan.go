package perf

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/cmd/warren/internal/amqpurl"
)

// plan says which queues the load has.
type plan struct {
	queues []string
	mine   bool // they are deleted when the load is over
}

// queueOf returns the queue of producer or consumer number i.
func (p *plan) queueOf(i int) string { return p.queues[i%len(p.queues)] }

func (o *options) plan() (plan, error) {
	p := plan{queues: strings.Split(o.queue, ",")}
	switch {
	case o.pattern != "":
		p.queues = nil
		for n := o.from; n <= o.to; n++ {
			name := fmt.Sprintf(o.pattern, n)
			if strings.Contains(name, "%!") {
				return p, fmt.Errorf("--queue-pattern %q: it has one place for a number, such as perf-%%d", o.pattern)
			}
			p.queues = append(p.queues, name)
		}
	case o.predeclared && o.exchange != "" && o.consumers == 0: // no queue is needed
	case o.queue == "":
		if o.predeclared {
			return p, errors.New("--predeclared: which queue is it? See --queue")
		}
		p.queues, p.mine = []string{"perf-" + o.id}, true
	}
	return p, nil
}

func (o *options) persistent() bool { return slices.Contains(o.flag, "persistent") }
func (o *options) mandatory() bool  { return slices.Contains(o.flag, "mandatory") }

// declare makes the queues, and the exchange and its bindings if there is one.
func (t *test) declare() error {
	if t.predeclared && !t.binds {
		return nil
	}
	if err := t.declareExchange(); err != nil {
		return fmt.Errorf("declaring the exchange %q: %w", t.exchange, err)
	}
	return t.administer(func(ch *amqp.Channel) error {
		for _, q := range t.plan.queues {
			if err := t.declareOne(ch, q); err != nil {
				return fmt.Errorf("declaring the queue %q: %w", q, err)
			}
			if !t.binds || q == "" {
				continue
			}
			if err := ch.QueueBind(q, t.keyOf(q), t.exchange, false, nil); err != nil {
				return fmt.Errorf("binding the queue %q: %w", q, err)
			}
		}
		return nil
	})
}

// declareExchange makes the exchange durable, as PerfTest does. It also accepts one that exists and differs only in being transient.
func (t *test) declareExchange() error {
	if t.exchange == "" || strings.HasPrefix(t.exchange, "amq.") { // those exist
		return nil
	}
	declare := func(durable bool) error {
		return t.administer(func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare(t.exchange, t.kind, durable, false, false, false, nil)
		})
	}
	err := declare(true)
	if refusal, is := errors.AsType[*amqp.Error](err); is && refusal.Code == amqp.PreconditionFailed && declare(false) == nil {
		return nil
	}
	return err
}

func (t *test) declareOne(ch *amqp.Channel, q string) error {
	if t.predeclared {
		return nil
	}
	arguments := table(t.queueArgs)
	maps.Copy(arguments, t.ofQueues)
	lasts := t.quorum || t.stream
	if t.quorum {
		arguments["x-queue-type"] = "quorum"
	}
	if t.stream {
		arguments["x-queue-type"] = "stream"
	}
	// A queue whose consumers come later must not be deleted before they do; one without consumers is deleted when the load is over.
	autoDelete := t.autoDelete && !lasts && t.options.consumers > 0
	_, err := ch.QueueDeclare(q, t.persistent() || lasts, autoDelete, false, false, arguments)
	return err
}

func (t *test) keyOf(queue string) string { return cmp.Or(t.key, queue) }

// clean deletes the queue that was made only for the load.
func (t *test) clean() error {
	if !t.plan.mine {
		return nil
	}
	return t.administer(func(ch *amqp.Channel) error {
		_, err := ch.QueueDelete(t.plan.queues[0], false, false, false)
		if refusal, is := errors.AsType[*amqp.Error](err); is && refusal.Code == amqp.NotFound { // it was auto-deleted
			return nil
		}
		return err
	})
}

// administer calls do with a channel on a connection of its own.
func (t *test) administer(do func(ch *amqp.Channel) error) error {
	conn, err := amqpurl.Dial(t.uris[0], "warren perf")
	if err != nil {
		return err
	}
	ch, err := conn.Channel()
	if err == nil {
		err = do(ch)
	}
	return errors.Join(err, conn.Close())
}

// table converts arguments as brokers expect them: numbers and booleans get their types.
func table(list map[string]string) amqp.Table {
	t := amqp.Table{}
	for key, text := range list {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			t[key] = n
		} else if strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
			t[key] = strings.EqualFold(text, "true")
		} else {
			t[key] = text
		}
	}
	return t
}
