package messages

import (
	"encoding/base64"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// publish publishes one message and reports whether it was routed to a queue.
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
	if err := q.awaitNoAlarm(); err != nil {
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

// alarmWait is how long a message waits for an alarm to clear.
const alarmWait = 3 * time.Second

// awaitNoAlarm rejects a message while publishers are blocked, because the outcome of a message left on a blocked connection would be unknown.
func (q *request) awaitNoAlarm() error {
	cleared, reason := q.Alarms.Cleared()
	if cleared == nil {
		return nil
	}
	select {
	case <-cleared:
		return nil
	case <-time.After(alarmWait):
	case <-q.Context().Done():
	}
	return api.Unavailable("the message was not published: the broker is " + reason + ", and blocks publishers until its alarm clears")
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

// blanks removes the whitespace, other than line breaks, that base64 input may contain.
var blanks = strings.NewReplacer(" ", "", "\t", "")

var errRejected = api.BadRequest("rejected Unable to publish message. Check queue limits.")

var errInterrupted = api.Unavailable("the broker is stopping, or the vhost or the user was deleted: the request may have taken effect")

// onChannel converts a channel error to a bad request that includes the reply code, as RabbitMQ does.
func onChannel(err error) error {
	if closedByBroker(err) {
		return errInterrupted
	}
	if refusal, is := errors.AsType[*protocol.Error](err); is && !topology.IsTransient(refusal) {
		return api.BadRequest(refusal.Error())
	}
	return err
}

// purgeQueue drops the messages of a queue.
func (q *request) purgeQueue(one *topology.Queue) (*api.Answer, error) {
	if err := q.refuseSelection(`a purge drops all messages; to delete some, move them to "nowhere"`); err != nil {
		return nil, err
	}
	return q.onQueue(one, topology.Read, &protocol.QueuePurge{Queue: one.Name})
}

// deleteQueue deletes a queue, subject to if-empty and if-unused. Only rabbitmqctl on the control socket may delete an exclusive queue.
func (q *request) deleteQueue(one *topology.Queue) (*api.Answer, error) {
	do := &protocol.QueueDelete{Queue: one.Name, IfEmpty: q.Condition("if-empty"), IfUnused: q.Condition("if-unused")}
	if one.Exclusive && q.Principal.IsOperator() && !do.IfEmpty && !do.IfUnused {
		return api.Done(q.Editor.DeleteQueue(q.Context(), one.VHost, one.Name, one.ID, nil))
	}
	return q.onQueue(one, topology.Configure, do)
}

// onQueue runs an AMQP method on a queue.
func (q *request) onQueue(one *topology.Queue, o topology.Operation, do protocol.Method) (*api.Answer, error) {
	if refusal := q.Principal.Authorize(q.Catalog, one.VHost, o, "queue", one.Name); refusal != nil {
		return nil, api.ErrRefused
	}
	if refusal := one.Locked(topology.Owner{}); refusal != nil { // checked here, because AMQP truncates long reply texts
		return nil, api.Refused(refusal)
	}
	c, err := q.dial(one.VHost)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err = c.Call(1, do); closedByBroker(err) {
		return nil, errInterrupted
	}
	if refusal, is := errors.AsType[*protocol.Error](err); is {
		return nil, api.Refused(refusal)
	}
	return api.Done(err)
}
