package messages

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// publish publishes one message and tells whether a queue took it.
func (q *request) publish() (*api.Answer, error) {
	x, err := q.Exchange()
	if err != nil {
		return nil, api.Missing("exchange_not_found")
	}
	body, err := q.Body("routing_key", "properties", "payload", "payload_encoding")
	if err != nil {
		return nil, err
	}
	key, err := api.Text(body, "routing_key", "")
	if err != nil {
		return nil, err
	}
	if len(key) > math.MaxUint8 {
		return nil, api.BadRequest("a routing key of more than 255 octets")
	}
	payload, err := readPayload(body)
	if err != nil {
		return nil, err
	}
	wish, isObject := api.OrNone(body["properties"])
	if !isObject || body["properties"] == nil {
		return nil, api.BadRequest([]any{"not_object", "properties"})
	}
	props, err := fields.ReadProperties(wish)
	if err != nil {
		return nil, err
	}
	c, err := q.dialAsClient(x.VHost)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	routed, err := c.Publish(x.Name, key, props, payload)
	if errors.Is(err, client.ErrRejected) {
		return nil, errRejected
	}
	if err != nil {
		return nil, onChannel(err)
	}
	return api.OK(api.Object{"routed": routed})
}

func readPayload(body api.Object) ([]byte, error) {
	payload, isText := body["payload"].(string)
	if !isText {
		return nil, api.BadRequest("payload_not_string")
	}
	switch body["payload_encoding"] {
	case "string":
		return []byte(payload), nil
	case "base64":
		data, err := base64.StdEncoding.DecodeString(blanks.Replace(payload))
		if err != nil {
			return nil, api.BadRequest([]any{"not_base64", payload})
		}
		return data, nil
	}
	return nil, api.BadRequest([]any{"unsupported_encoding", body["payload_encoding"]})
}

// blanks drops what may stand in base64 beside line breaks.
var blanks = strings.NewReplacer(" ", "", "\t", "")

var errRejected = api.BadRequest("rejected Unable to publish message. Check queue limits.")

// onChannel is a refusal on a channel as RabbitMQ tells it: with its code.
func onChannel(err error) error {
	if refusal, is := errors.AsType[*protocol.Error](err); is {
		return api.BadRequest(refusal.Error())
	}
	return err
}

// ackModes are the things that may be done with messages that were looked at.
var ackModes = []string{"ack_requeue_true", "ack_requeue_false", "reject_requeue_true", "reject_requeue_false"}

// Bounds on what one request takes out of a queue.
const (
	messagesMax     = 50_000
	messageBytesMax = 128 << 20
)

// getMessages takes messages out of a queue, and puts them back if that is wished.
func (q *request) getMessages() (*api.Answer, error) {
	one, err := q.Queue()
	if err != nil {
		return nil, api.Missing("queue_not_found")
	}
	body, err := q.Body("ackmode", "count", "encoding")
	if err != nil {
		return nil, err
	}
	mode, _ := body["ackmode"].(string)
	if !slices.Contains(ackModes, mode) {
		return nil, api.BadRequest(fmt.Sprintf("Invalid ackmode value: %v. Valid values are: %s", body["ackmode"], strings.Join(ackModes, ", ")))
	}
	encoding, _ := body["encoding"].(string)
	if encoding != "auto" && encoding != "base64" {
		return nil, api.BadRequest("Unsupported encoding. Please use auto or base64.")
	}
	truncate := int64(-1)
	if value, given := body["truncate"]; given {
		if truncate, err = api.Lenient(value); err != nil {
			return nil, err
		}
	}
	if refusal := one.Locked(topology.Owner{}); refusal != nil {
		return nil, api.BadRequest(fmt.Sprintf("%d %s - %s", refusal.Code, protocol.Name(refusal.Code), refusal.Text))
	}
	count, err := api.Lenient(body["count"])
	if err != nil {
		return nil, err
	}
	if count < 0 { // as RabbitMQ: all there are
		count = messagesMax
	}
	c, err := q.dialAsClient(one.VHost)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	all, err := get(q.Context(), c, one.Name, count, mode)
	if err != nil {
		return nil, mayNotRead(err)
	}
	return api.OK(api.ListOf(api.Each(all, func(f found) api.Object { return f.object(encoding, truncate) })))
}

// mayNotRead tells a missing permission apart from what else may go wrong on a channel.
func mayNotRead(err error) error {
	if refusal, is := errors.AsType[*protocol.Error](err); is && refusal.Code == protocol.CodeAccessRefused {
		return api.Unauthorised(refusal.ReplyText())
	}
	return onChannel(err)
}

// found is a message that was taken out of a queue.
type found struct {
	head  protocol.BasicGetOk
	props protocol.Properties
	body  []byte
}

// errGone is the answer that nobody reads.
var errGone = api.BadRequest("the client has closed its connection")

// get takes up to count messages and then does with all of them what mode says. If whoever asked has gone by then, they stay in the queue.
func get(ctx context.Context, c *client.Conn, queue string, count int64, mode string) (all []found, err error) {
	bytes := 0
	for int64(len(all)) < min(count, messagesMax) && bytes < messageBytesMax && ctx.Err() == nil {
		m, err := c.Call(1, &protocol.BasicGet{Queue: queue})
		if err != nil {
			return nil, err
		}
		head, there := m.(*protocol.BasicGetOk)
		if !there {
			break
		}
		one := found{head: *head}
		if one.props, one.body, err = c.Content(); err != nil {
			return nil, err
		}
		bytes += len(one.body)
		all = append(all, one)
	}
	if ctx.Err() != nil {
		return nil, cmp.Or(settle(c, all, "ack_requeue_true"), error(errGone))
	}
	return all, settle(c, all, mode)
}

func settle(c *client.Conn, all []found, mode string) error {
	if len(all) == 0 {
		return nil
	}
	switch last := all[len(all)-1].head.DeliveryTag; mode {
	case "ack_requeue_false":
		return c.Send(1, &protocol.BasicAck{DeliveryTag: last, Multiple: true})
	case "ack_requeue_true":
		return c.Send(1, &protocol.BasicNack{DeliveryTag: last, Multiple: true, Requeue: true})
	}
	for i := range all {
		m := &protocol.BasicReject{DeliveryTag: all[i].head.DeliveryTag, Requeue: mode == "reject_requeue_true"}
		if err := c.Send(1, m); err != nil {
			return err
		}
	}
	return nil
}

func (f *found) object(encoding string, truncate int64) api.Object {
	payload := f.body
	if truncate >= 0 && int64(len(payload)) > truncate {
		payload = payload[:truncate]
	}
	o := api.Object{
		"payload_bytes": len(f.body), "redelivered": f.head.Redelivered, "exchange": fields.Readable(f.head.Exchange),
		"routing_key": fields.Readable(f.head.RoutingKey), "message_count": f.head.MessageCount,
		"properties": fields.Properties(f.props), "payload": string(payload), "payload_encoding": "string",
	}
	if encoding == "base64" || !utf8.Valid(payload) {
		o["payload"], o["payload_encoding"] = base64.StdEncoding.EncodeToString(payload), "base64"
	}
	return o
}

// purgeQueue drops the messages of a queue.
func (q *request) purgeQueue(one *topology.Queue) (*api.Answer, error) {
	return q.onQueue(one, topology.Read, &protocol.QueuePurge{Queue: one.Name})
}

// deleteQueue deletes a queue, under conditions if they are given. An exclusive one is refused, except to rabbitmqctl on the control socket.
func (q *request) deleteQueue(one *topology.Queue) (*api.Answer, error) {
	do := &protocol.QueueDelete{Queue: one.Name, IfEmpty: q.Asked("if-empty"), IfUnused: q.Asked("if-unused")}
	if one.Exclusive && q.Principal.IsOperator() && !do.IfEmpty && !do.IfUnused {
		return api.Done(q.Editor.DeleteQueue(q.Context(), one.VHost, one.Name, one.ID, nil))
	}
	return q.onQueue(one, topology.Configure, do)
}

// onQueue does something with a queue over AMQP.
func (q *request) onQueue(one *topology.Queue, o topology.Operation, do protocol.Method) (*api.Answer, error) {
	if refusal := q.Principal.Authorize(q.Catalog, one.VHost, o, "queue", one.Name); refusal != nil {
		return nil, api.ErrRefused
	}
	if refusal := one.Locked(topology.Owner{}); refusal != nil { // here, because AMQP cuts long texts
		return nil, api.Refused(refusal)
	}
	c, err := q.dial(one.VHost)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_, err = c.Call(1, do)
	if refusal, is := errors.AsType[*protocol.Error](err); is {
		return nil, api.Refused(refusal)
	}
	return api.Done(err)
}
