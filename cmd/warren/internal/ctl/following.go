package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/pattern"
)

const eventExchange = "amq.rabbitmq.event"

// Commands that stream a broker's events or its log. They read from a temporary queue, over the HTTP API.
var followCommands = []*command{
	{name: "consume_event_stream", group: healthGroup, args: "[--duration|-d <seconds>] [--pattern <pattern>]", tools: "!" + diagnostics,
		help: "Prints what happens in the broker, an object of JSON each; the pattern is a regular expression for names such as user.created",
		run: func(c *call) (output, error) {
			wanted, err := pattern.Compile(c.more["pattern"])
			if err != nil {
				return output{}, fail(exitUsage, "--pattern %s: %v", c.more["pattern"], err)
			}
			return output{}, c.follow(eventExchange, wanted.Match, eventLine)
		}},
	{name: "log_tail_stream", group: healthGroup, args: "[--duration|-d <seconds>]", tools: "!" + diagnostics, help: "Prints the log as it is written",
		run: func(c *call) (output, error) {
			return output{}, c.follow("amq.rabbitmq.log", func(string) bool { return true }, func(m *streamedMessage) (string, error) { return m.Payload, nil })
		}},
}

// streamedMessage is an event or a log line that the broker has published.
type streamedMessage struct {
	Key        string `json:"routing_key"`
	Payload    string `json:"payload"`
	Properties any    `json:"properties"`
}

// headersOf returns the headers in a message's properties. If there are no properties, the API sends an empty list.
func headersOf(properties any) object {
	all, _ := properties.(object)
	headers, _ := all["headers"].(object)
	return headers
}

// eventLine formats an event as one JSON object: its name and its headers.
func eventLine(m *streamedMessage) (string, error) {
	event := object{"event": m.Key}
	maps.Copy(event, headersOf(m.Properties))
	return marshal(event)
}

const (
	followEvery  = 200 * time.Millisecond
	followExpiry = 60_000 // ms that the queue outlives an interrupted command
	followCount  = 1000   // messages at a time
)

// follow prints the messages published to an exchange, for --duration seconds or until it is interrupted.
func (c *call) follow(exchange string, wanted func(key string) bool, line func(*streamedMessage) (string, error)) error {
	over, err := c.duration()
	if err != nil && c.more["duration"] != "infinity" {
		return err
	}
	vhost := c.vhostOfExchange(exchange)
	name := fmt.Sprintf("%s.%d.%d", c.cmd.name, os.Getpid(), time.Now().UnixNano())
	queue := api("queues", vhost, name)
	// Durable, because a broker may forbid transient queues.
	if err := c.client.put(queue, object{"durable": true, "arguments": object{"x-expires": followExpiry, "x-max-length": 100_000}}); err != nil {
		return err
	}
	defer func() { _ = c.client.remove(queue) }() // if this fails, it expires
	if err := c.client.do(http.MethodPost, api("bindings", vhost, "e", exchange, "q", name), object{"routing_key": "#"}, nil); err != nil {
		return err
	}
	for began := time.Now(); over == 0 || time.Since(began) < over; {
		var list []streamedMessage
		wish := object{"count": followCount, "ackmode": "ack_requeue_false", "encoding": "auto"}
		if err := c.client.do(http.MethodPost, queue+"/get", wish, &list); err != nil {
			return err
		}
		for i := range list {
			if !wanted(list[i].Key) {
				continue
			}
			text, err := line(&list[i])
			if err != nil {
				return err
			}
			if _, err := fmt.Fprintln(c.Stdout, text); err != nil {
				return err
			}
		}
		if len(list) < followCount {
			time.Sleep(followEvery)
		}
	}
	return nil
}

// peeked is how much of a body peek shows, in bytes.
const peeked = 64

// peek shows the message at a position of a queue, 1 being the first.
func peek(c *call) (output, error) {
	position, err := strconv.Atoi(c.args[1])
	if err != nil || position < 1 {
		return output{}, fail(exitUsage, "%q is no position in a queue: the first is 1", c.args[1])
	}
	path, from := api("queues", c.host(), c.args[0], "messages"), ""
	for {
		var page struct {
			Messages []peekedMessage
			Next     string
		}
		count := min(position, followCount)
		if err := c.client.get(fmt.Sprintf("%s?count=%d&truncate=%d&from=%s", path, count, peeked, from), &page); err != nil {
			return output{}, noQueue(err)
		}
		if position <= len(page.Messages) {
			return page.Messages[position-1].table(), nil
		}
		position -= len(page.Messages)
		if from = page.Next; from == "" {
			return output{}, fail(exitUnavailable, "Target queue does not have a message at that position")
		}
	}
}

// peekedMessage is a message with the additional fields that peek shows.
type peekedMessage struct {
	messageOf
	Deliveries json.Number `json:"delivery_count"`
	Properties any         `json:"properties"`
}

func (m *peekedMessage) table() output {
	o := output{columns: []string{"keys", "values"}, rows: [][]any{
		{"routing_keys", m.RoutingKey}, {"exchange", m.Exchange}, {fmt.Sprintf("payload (max %d bytes)", peeked), m.Payload},
		{"header.x-delivery-count", cmp.Or(m.Deliveries.String(), "0")},
	}}
	headers := headersOf(m.Properties)
	for _, name := range sorted(headers) {
		if name != "x-delivery-count" {
			o.rows = append(o.rows, []any{"header." + name, headers[name]})
		}
	}
	return o
}

// vhostOfExchange returns where the broker has one of its own exchanges. If it does not tell its settings, that is /.
func (c *call) vhostOfExchange(name string) string {
	settings, _ := c.settingsInForce()
	vhost, _ := settings["default_vhost"].(string)
	if moved, _ := settings["event_exchange.vhost"].(string); name == eventExchange && moved != "" {
		return moved
	}
	return cmp.Or(vhost, "/")
}
