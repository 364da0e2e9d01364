// Package jsonline defines the file format for messages: one line of JSON each.
//
//  1. Writer.Write writes a message as a line, with everything that was stored of it.
//  2. Parse rebuilds the message, or reports what is wrong with the line.
package jsonline

import (
	"encoding/json"
	"io"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/protocol"
)

// Message is a message, and the queue that it was in.
type Message struct {
	VHost, Queue string
	// Uncertain: the state of the group is lost, and the message may have been settled. VHost is empty if it is lost too.
	Uncertain bool
	// Held means that the message is in the hidden queue of the exchange named Queue.
	Held bool
	// QueueID, unless it is 0, keeps the message out of a later queue of the same name. It is not part of a line.
	QueueID uint64
	message.Message
}

// line is the JSON form of a message. The body is in base64, and so is the record, which has everything else as it was stored (package
// message, without the body). Parse uses the record. Lines from older versions have none. P is the form of the properties.
type line[P any] struct {
	VHost       string `json:"vhost"`
	Queue       string `json:"queue"`
	Exchange    string `json:"exchange"`
	RoutingKey  string `json:"routing_key"`
	Redelivered bool   `json:"redelivered,omitempty"`
	Uncertain   bool   `json:"perhaps_settled,omitempty"`
	Held        bool   `json:"held_by_exchange,omitempty"`
	Properties  P      `json:"properties"`
	Record      []byte `json:"record,omitempty"`
	Body        []byte `json:"body"`
	Payload     any    `json:"payload,omitempty"` // the HTTP API's field for the body; never written
}

// Writer writes messages.
type Writer struct {
	json   *json.Encoder
	record []byte
}

// NewWriter returns an unbuffered Writer: each message is one Write.
func NewWriter(to io.Writer) *Writer { return &Writer{json: newEncoder(to)} }

func newEncoder(to io.Writer) *json.Encoder {
	e := json.NewEncoder(to)
	e.SetEscapeHTML(false)
	return e
}

// Write writes a message, whose slices it only borrows.
func (w *Writer) Write(m *Message) error {
	head := m.Message
	head.Body = nil
	w.record = message.Append(w.record[:0], &head)
	return w.json.Encode(line[map[string]any]{
		Held: m.Held, Record: w.record,
		VHost: m.VHost, Queue: m.Queue, Exchange: string(m.Exchange), RoutingKey: string(m.RoutingKey),
		Redelivered: m.Flags&message.FlagRedelivered != 0, Uncertain: m.Uncertain, Properties: properties(m.Props), Body: m.Body,
	})
}

// properties returns the AMQP properties by their HTTP API names. Unparsable properties are returned raw.
func properties(raw []byte) map[string]any {
	p, err := protocol.ParseProperties(raw)
	if err != nil {
		return map[string]any{"raw": raw}
	}
	all := map[string]any{}
	for name, value := range property.Of(p) {
		switch v := value.(type) {
		case protocol.RawTable:
			value = table(v)
		case string:
			value = text([]byte(v))
		}
		all[name] = value
	}
	return all
}

func table(t protocol.RawTable) map[string]any {
	all := map[string]any{}
	for key, v := range t.Each {
		all[string(key)] = value(v)
	}
	return all
}

func value(v protocol.RawValue) any {
	if t, ok := v.Table(); ok {
		return table(t)
	}
	if a, ok := v.Array(); ok {
		list := []any{}
		for v := range a.Each {
			list = append(list, value(v))
		}
		return list
	}
	if b, ok := v.Bytes(); ok {
		return text(b)
	}
	return v.Decode()
}

// text returns b as a string if it is valid UTF-8, else as a base64 object.
func text(b []byte) any {
	if utf8.Valid(b) {
		return string(b)
	}
	return map[string][]byte{"base64": b}
}
