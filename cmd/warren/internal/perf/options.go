package perf

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/cmd/warren/internal/amqpurl"
)

// options are the parsed flags.
type options struct {
	flags                           *pflag.FlagSet
	id                              string
	uris                            []string
	producers, consumers            int
	queue, pattern                  string
	from, to                        int
	exchange, kind, key             string
	randomKey, everyQueue           bool
	binds                           bool // the exchange is declared, and the queues are bound to it
	size, sizeSpread                int
	rate, consumerRate              float64
	confirm                         int
	autoAck, polling, nack, requeue bool
	ackEvery, qos                   int
	pmessages, cmessages            uint64
	lasts, interval                 time.Duration
	warmup, startDelay              time.Duration
	flag                            []string
	autoDelete, predeclared         bool
	quorum, stream                  bool
	queueArgs, consumerArgs, props  map[string]string
	ofQueues, ofConsumers           amqp.Table // arguments that have flags of their own
	variableRate, variableSize      []string
	latency                         time.Duration
	rates, sizes                    cycle
	json, html, csv                 string
}

// longForms maps PerfTest's short flags of more than one letter to long flags.
var longForms = map[string]string{
	"-ad": "--auto-delete", "-ca": "--consumer-args", "-mp": "--message-properties", "-qa": "--queue-args", "-qp": "--queue-pattern",
	"-qpf": "--queue-pattern-from", "-qpt": "--queue-pattern-to", "-qq": "--quorum-queue", "-sq": "--stream-queue", "-vr": "--variable-rate",
	"-vs": "--variable-size", "-prsd": "--producer-random-start-delay", "-?": "--help", "-po": "--polling", "-na": "--nack", "-re": "--requeue",
	"-mlb": "--max-length-bytes", "-smssb": "--stream-max-segment-size-bytes", "-ma": "--max-age", "-ll": "--leader-locator",
	"-sco": "--stream-consumer-offset",
}

// severalLetters matches all such forms.
var severalLetters = regexp.MustCompile(`^-[a-zA-Z]{2,}$`)

// parse reads the arguments.
func parse(args []string) (*options, error) {
	o := &options{}
	f := pflag.NewFlagSet("perf", pflag.ContinueOnError)
	o.flags = f
	f.SortFlags = false
	f.SetOutput(os.Stdout)
	f.Usage = func() {
		fmt.Fprintf(os.Stdout, "usage: warren perf [FLAGS]\n\nPuts a load on a broker, and says how it copes: messages a second, and how long they take.\n\n%s", f.FlagUsages())
	}
	var uri string
	var seconds, warmup, delay float64
	every, latency := 1, 0
	f.StringVarP(&uri, "uri", "h", "amqp://guest:guest@127.0.0.1:5672", "the broker, its user, password and vhost")
	f.StringSliceVarP(&o.uris, "uris", "H", nil, "several brokers, which are used in turn")
	f.IntVarP(&o.producers, "producers", "x", 1, "how many publish")
	f.IntVarP(&o.consumers, "consumers", "y", 1, "how many consume")
	f.IntVarP(&o.size, "size", "s", 0, "body size in bytes; at least 12, because the body carries a timestamp")
	f.IntVar(&o.sizeSpread, "size-spread", 0, "each body is longer by a random number of bytes, up to this")
	f.Float64VarP(&o.rate, "rate", "r", -1, "messages per second for each producer; -1: unlimited")
	f.Float64VarP(&o.consumerRate, "consumer-rate", "R", -1, "maximum messages per second for each consumer")
	f.IntVarP(&o.confirm, "confirm", "c", -1, "use confirms, with at most this many messages unconfirmed")
	o.ackFlags()
	f.StringArrayVarP(&o.flag, "flag", "f", nil, "persistent, mandatory; may be given twice")
	f.Float64VarP(&seconds, "time", "z", 0, "duration in seconds; 0: until interrupted")
	f.Float64Var(&warmup, "warmup", 0, "seconds of load before the measurement, which the result leaves out")
	f.Float64Var(&delay, "producer-random-start-delay", 0, "start each producer with a rate at a random time within this many seconds; also -prsd")
	f.Uint64VarP(&o.pmessages, "pmessages", "C", 0, "how many messages each producer sends; 0: no limit")
	f.Uint64VarP(&o.cmessages, "cmessages", "D", 0, "how many messages each consumer receives; 0: no limit")
	f.StringVarP(&o.queue, "queue", "u", "", "the queue, or a list such as a,b whose queues each get every message; default: a temporary one")
	f.StringVar(&o.pattern, "queue-pattern", "", "several queues, such as perf-%d; also -qp")
	f.IntVar(&o.from, "queue-pattern-from", 1, "the first number; also -qpf")
	f.IntVar(&o.to, "queue-pattern-to", 0, "the last number; also -qpt")
	f.BoolVar(&o.everyQueue, "every-queue", false, "each producer publishes to all the queues in turn, not to one")
	f.BoolVar(&o.quorum, "quorum-queue", false, "quorum queues; also -qq")
	f.BoolVar(&o.stream, "stream-queue", false, "streams, read from their beginning; also -sq")
	f.BoolVar(&o.autoDelete, "auto-delete", true, "delete queues after their last consumer, except quorum queues and streams; also -ad")
	o.argumentFlags()
	f.StringToStringVar(&o.queueArgs, "queue-args", nil, "arguments of queues: x-max-length=10000,...; also -qa")
	f.StringToStringVar(&o.consumerArgs, "consumer-args", nil, "arguments of consumers; also -ca")
	f.StringToStringVar(&o.props, "message-properties", nil, "priority=5,contentType=text/plain,...; other names become headers; also -mp")
	f.BoolVarP(&o.predeclared, "predeclared", "p", false, "the queues exist, and so do the exchange of -e and its bindings")
	f.StringVarP(&o.exchange, "exchange", "e", "", "publish to this exchange, and bind the queues to it; default: directly to the queues, or with -t, -k, -K or a list in -u an exchange named after its type")
	f.StringVarP(&o.kind, "type", "t", "direct", "the exchange's type")
	f.StringVarP(&o.key, "routing-key", "k", "", "the routing key; default: the queue's name")
	f.BoolVarP(&o.randomKey, "random-routing-key", "K", false, "another routing key for each message")
	f.StringArrayVar(&o.variableRate, "variable-rate", nil, "RATE:SECONDS, several times, in turn: 100:10; also -vr")
	f.StringArrayVar(&o.variableSize, "variable-size", nil, "SIZE:SECONDS, several times, in turn; also -vs")
	f.IntVarP(&latency, "consumer-latency", "L", 0, "microseconds that a consumer works on each message")
	f.IntVarP(&every, "interval", "i", 1, "seconds between report lines")
	f.StringVarP(&o.id, "id", "d", "", "a name for the run, printed at the start of its lines")
	f.StringVarP(&o.csv, "output-file", "o", "", "write each interval to this file as CSV")
	f.StringVar(&o.json, "json", "", "write the result to this file; -: to standard output, instead of the report lines")
	f.StringVar(&o.html, "html", "", "write a report with charts to this file")
	if err := f.Parse(expandFlags(args)); err != nil {
		return nil, err
	}
	if len(o.uris) == 0 {
		o.uris = []string{uri}
	}
	o.lasts, o.interval, o.latency = duration(seconds), time.Duration(every)*time.Second, time.Duration(latency)*time.Microsecond
	o.warmup, o.startDelay = duration(warmup), duration(delay)
	if o.id == "" {
		now := time.Now()
		o.id = fmt.Sprintf("test-%s-%03d", now.Format("150405"), now.Nanosecond()/1e6)
	}
	o.route()
	return o, cmp.Or(o.checkFinite(), o.check(), o.checkAcks())
}

// ackFlags adds the flags for how consumers take and settle messages.
func (o *options) ackFlags() {
	f := o.flags
	f.BoolVarP(&o.autoAck, "autoack", "a", false, "consume without acknowledgements")
	f.IntVarP(&o.ackEvery, "multi-ack-every", "A", 1, "acknowledge this many messages at once")
	f.IntVarP(&o.qos, "qos", "q", 0, "prefetch count of consumers; 0: no limit")
	f.BoolVar(&o.polling, "polling", false, "consumers ask for each message with basic.get; also -po")
	f.BoolVar(&o.nack, "nack", false, "consumers answer with basic.nack; also -na")
	f.BoolVar(&o.requeue, "requeue", true, "with --nack, the messages are requeued; also -re")
}

// checkFinite refuses NaN and infinity, which the flags for numbers take.
func (o *options) checkFinite() (err error) {
	o.flags.Visit(func(f *pflag.Flag) {
		if n, other := o.flags.GetFloat64(f.Name); other == nil && (math.IsNaN(n) || math.IsInf(n, 0)) {
			err = fmt.Errorf("--%s %s: that is no number", f.Name, f.Value)
		}
	})
	return err
}

func (o *options) checkAcks() error {
	switch {
	case o.ackEvery < 1:
		return errors.New("--multi-ack-every: at least 1")
	case o.qos < 0 || o.qos > 65535:
		return errors.New("--qos: 0 to 65535")
	case o.prefetch() > 0 && o.prefetch() < o.ackEvery && o.acknowledges():
		return fmt.Errorf("--qos %d is less than --multi-ack-every %d: consumers would wait for ever", o.prefetch(), o.ackEvery)
	case o.nack && o.autoAck:
		return errors.New("--nack and --autoack: a message without an acknowledgement cannot be refused")
	}
	return nil
}

// route chooses the exchange and the routing key where the flags leave them open. Like PerfTest, it binds even predeclared queues to the
// exchange that it chooses, and gives the queues of a list one key, so that each gets every message.
func (o *options) route() {
	list := o.pattern == "" && strings.Contains(o.queue, ",")
	implied := !o.flags.Changed("exchange") && (o.flags.Changed("type") || o.key != "" || o.randomKey || list) // these mean nothing without an exchange
	if implied {
		o.exchange = o.kind // as PerfTest names it
	}
	o.binds = o.exchange != "" && (implied || !o.predeclared)
	if list && o.binds && o.key == "" {
		o.key = o.id
	}
}

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// expandFlags returns the arguments with PerfTest's short forms spelled out. One that is not known here, such as -pi, becomes an unknown
// long flag rather than -p and -i.
func expandFlags(args []string) []string {
	list := make([]string, 0, len(args))
	for _, a := range args {
		name, value, has := strings.Cut(a, "=")
		if long, is := longForms[name]; is {
			if a = long; has {
				a += "=" + value
			}
		} else if severalLetters.MatchString(name) {
			a = "-" + a
		}
		if n := len(list); (a == "true" || a == "false") && n > 0 && (list[n-1] == "--auto-delete" || list[n-1] == "--requeue") { // PerfTest's take a value
			list[n-1] += "=" + a
			continue
		}
		list = append(list, a)
	}
	return list
}

func (o *options) check() (err error) {
	if o.flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; see warren perf --help", o.flags.Arg(0))
	}
	for _, uri := range o.uris {
		if err := amqpurl.Check(uri); err != nil {
			return fmt.Errorf("--uri: %w", err)
		}
	}
	for _, f := range o.flag {
		if f != "persistent" && f != "mandatory" {
			return fmt.Errorf("--flag %q: there are persistent and mandatory", f)
		}
	}
	switch {
	case o.producers < 0 || o.consumers < 0 || o.producers+o.consumers == 0:
		return errors.New("nobody publishes or consumes: see --producers and --consumers")
	case o.size < 0 || o.size > sizeMost:
		return fmt.Errorf("--size %d: a body has 0 to %d bytes", o.size, sizeMost)
	case o.sizeSpread < 0 || o.sizeSpread > sizeMost-o.size:
		return fmt.Errorf("--size-spread %d: with this --size it is 0 to %d", o.sizeSpread, sizeMost-o.size)
	case o.lasts < 0 || o.warmup < 0 || o.startDelay < 0:
		return errors.New("--time, --warmup and --producer-random-start-delay: 0 seconds or more")
	case o.interval <= 0:
		return errors.New("--interval: at least 1 second")
	case o.quorum && o.stream:
		return errors.New("--quorum-queue and --stream-queue: a queue is one of them")
	case o.queue != "" && slices.Contains(strings.Split(o.queue, ","), ""):
		return fmt.Errorf("--queue %q: a name is empty", o.queue)
	case o.pattern != "" && o.to < o.from:
		return errors.New("--queue-pattern: --queue-pattern-to says how many queues there are")
	}
	if o.rates, err = newCycle("--variable-rate", o.variableRate); err != nil {
		return err
	}
	o.sizes, err = newCycle("--variable-size", o.variableSize)
	if slices.ContainsFunc(o.sizes.steps, func(s step) bool { return s.value+float64(o.sizeSpread) > sizeMost }) {
		return fmt.Errorf("--variable-size: a body has 0 to %d bytes", sizeMost)
	}
	return err
}

// sizeMost is the largest body: the default limit of brokers.
const sizeMost = 16 << 20

// cycle is a repeating sequence of values, each with a duration.
type cycle struct {
	steps []step
	total time.Duration
}

type step struct {
	value float64
	lasts time.Duration
}

func newCycle(flag string, list []string) (c cycle, err error) {
	for _, text := range list {
		value, lasts, _ := strings.Cut(text, ":")
		v, bad := strconv.ParseFloat(value, 64)
		seconds, worse := strconv.ParseFloat(lasts, 64)
		if bad != nil || worse != nil || !(v >= 0 && v <= math.MaxInt32) || duration(seconds) <= 0 {
			return c, fmt.Errorf("%s %q: it is VALUE:SECONDS, such as 100:10", flag, text)
		}
		s := step{v, duration(seconds)}
		c.steps = append(c.steps, s)
		c.total += s.lasts
	}
	return c, nil
}

// at returns the value at a moment of the run; or, if there is no cycle, the argument or.
func (c *cycle) at(moment time.Duration, or float64) float64 {
	if len(c.steps) == 0 {
		return or
	}
	moment %= c.total
	for _, s := range c.steps {
		if moment < s.lasts {
			return s.value
		}
		moment -= s.lasts
	}
	return or
}
