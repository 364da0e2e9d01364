package messages

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// ackModes are the ways to settle the fetched messages.
var ackModes = []string{"ack_requeue_true", "ack_requeue_false", "reject_requeue_true", "reject_requeue_false"}

// Bounds on what one request takes out of a queue.
const (
	messagesMax     = 50_000
	messageBytesMax = 128 << 20
	fetchTimeMax    = api.AnswerTime / 2 // the rest is for writing the response
)

// GetLimits lower the first two of these bounds. 0: the bound itself.
type GetLimits struct {
	Messages int64
	Bytes    uint64 // of bodies
}

func (l GetLimits) bounded() GetLimits {
	return GetLimits{min(cmp.Or(l.Messages, messagesMax), messagesMax), min(cmp.Or(l.Bytes, messageBytesMax), messageBytesMax)}
}

// getMessages fetches messages from a queue, and requeues them if the ack mode specifies it.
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
		return nil, api.BadRequest(fmt.Sprintf("Invalid ackmode value: %s. Valid values are: %s", api.Shown(body["ackmode"]), strings.Join(ackModes, ", ")))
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
	if count < 0 { // as in RabbitMQ: all messages
		count = q.gets.Messages
	}
	c, err := q.dialAsClient(one.VHost)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	t := getBatch{request: q, conn: c, mode: mode, count: min(count, q.gets.Messages), truncate: truncate}
	if err := t.take(one.Name); err != nil {
		return nil, mayNotRead(err)
	}
	list := api.NewList(t.all, func(found) string { return "" }, func(part []found) []api.Object {
		return api.Each(part, func(f found) api.Object { return f.object(encoding) })
	})
	list.Large = t.claimed
	return api.OK(list)
}

// mayNotRead distinguishes a missing permission from other channel errors.
func mayNotRead(err error) error {
	if refusal, is := errors.AsType[*protocol.Error](err); is && refusal.Code == protocol.CodeAccessRefused {
		return api.Unauthorised(refusal.ReplyText())
	}
	return onChannel(err)
}

// found is a message fetched from a queue.
type found struct {
	head  protocol.BasicGetOk
	props protocol.Properties
	size  uint64
	body  []byte // possibly truncated
}

// truncated returns the body, or a copy of its first most bytes. A negative value means no limit.
func truncated(body []byte, most int64) []byte {
	if most < 0 || int64(len(body)) <= most {
		return body
	}
	return slices.Clone(body[:most])
}

// errGone is the response to a client that has disconnected.
var errGone = api.BadRequest("the client has closed its connection")

// getBatch is the state of one request that fetches messages.
type getBatch struct {
	*request
	conn     *client.Conn
	mode     string
	count    int64
	truncate int64 // negative: bodies are not truncated
	all      []found
	bytes    uint64
	claimed  bool
}

// take fetches messages and then settles all of them according to the mode. They are requeued if the client has disconnected by then, if
// there is no memory, or if the broker is stopping.
func (t *getBatch) take(queue string) error {
	ctx, began := t.HTTP.Context(), time.Now()
	var failure error
	for failure == nil && int64(len(t.all)) < t.count && t.bytes < t.gets.Bytes && time.Since(began) < fetchTimeMax && ctx.Err() == nil {
		m, err := t.conn.Call(1, &protocol.BasicGet{Queue: queue})
		if err != nil {
			return err
		}
		head, there := m.(*protocol.BasicGetOk)
		if !there {
			break
		}
		one := found{head: *head}
		if one.props, one.size, err = t.conn.Header(); err != nil {
			return err
		}
		failure = cmp.Or(t.claimMemory(one.size+uint64(len(one.props))), t.conn.Prolong())
		if one.body, err = t.conn.Body(one.size); err != nil {
			return err
		}
		one.body = truncated(one.body, t.truncate)
		t.all = append(t.all, one)
	}
	if ctx.Err() != nil {
		failure = errGone
	}
	if failure == nil && t.removes() {
		failure = t.BeginHandover()
	}
	if failure != nil {
		t.mode = "ack_requeue_true"
	}
	return cmp.Or(t.settle(), failure)
}

// removes reports whether the mode takes the messages out of their queue for good.
func (t *getBatch) removes() bool { return strings.HasSuffix(t.mode, "requeue_false") }

// claimMemory accounts for the next message. Once the response exceeds api.Small, it claims the memory that the rest may need.
func (t *getBatch) claimMemory(size uint64) error {
	if t.bytes += size; t.claimed || t.bytes <= api.Small {
		return nil
	}
	t.claimed = true
	further := uint64(t.count-int64(len(t.all))-1) * t.MessageMax()
	within := api.AnswerTime
	if t.removes() { // a write timeout would lose the messages
		within = api.WriteTime
	}
	return t.ClaimAnswer(int64(api.Copies*size+min(further, messageBytesMax)), within)
}

// settle settles the fetched messages. If it fails after it has removed some, those are the answer: an error would lose them.
func (t *getBatch) settle() error {
	if len(t.all) == 0 {
		return nil
	}
	switch last := t.all[len(t.all)-1].head.DeliveryTag; t.mode {
	case "ack_requeue_false":
		return t.conn.Send(1, &protocol.BasicAck{DeliveryTag: last, Multiple: true})
	case "ack_requeue_true":
		return t.conn.Send(1, &protocol.BasicNack{DeliveryTag: last, Multiple: true, Requeue: true})
	}
	for i := range t.all {
		switch err := t.conn.Send(1, &protocol.BasicReject{DeliveryTag: t.all[i].head.DeliveryTag, Requeue: !t.removes()}); {
		case err != nil && i > 0 && t.removes():
			t.all = t.all[:i]
			return nil
		case err != nil:
			return err
		}
	}
	return nil
}

func (f *found) object(encoding string) api.Object {
	o := api.Object{
		"payload_bytes": f.size, "redelivered": f.head.Redelivered, "exchange": fields.Readable(f.head.Exchange),
		"routing_key": fields.Readable(f.head.RoutingKey), "message_count": f.head.MessageCount,
		"properties": fields.Properties(f.props),
	}
	if encoding == "base64" || !utf8.Valid(f.body) {
		o["payload"], o["payload_encoding"] = base64.StdEncoding.EncodeToString(f.body), "base64"
	} else {
		o["payload"], o["payload_encoding"] = string(f.body), "string"
	}
	return o
}
