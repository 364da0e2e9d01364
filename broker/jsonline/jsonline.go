// Package jsonline owns the form in which messages lie in files: a line of JSON for each.
//
//  1. Writer.Write puts a message into a line, with everything that was stored of it.
//  2. Parse makes the message again, or says what is wrong with the line.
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
	// Held: an exchange of the name Queue holds the message back, or remembers it.
	Held bool
	message.Message
}

// line is a message as it is written. The body is in base64, as JSON has it for bytes, and so is the record, which has everything else as it
// was stored (package message, with no body): Parse goes by it. Lines from before there were records have none.
type line struct {
	VHost       string         `json:"vhost"`
	Queue       string         `json:"queue"`
	Exchange    string         `json:"exchange"`
	RoutingKey  string         `json:"routing_key"`
	Redelivered bool           `json:"redelivered,omitempty"`
	Uncertain   bool           `json:"perhaps_settled,omitempty"`
	Held        bool           `json:"held_by_exchange,omitempty"`
	Properties  map[string]any `json:"properties"`
	Record      []byte         `json:"record,omitempty"`
	Body        []byte         `json:"body"`
	Payload     any            `json:"payload,omitempty"` // where the HTTP API has the body; never written
}

// Writer writes messages.
type Writer struct {
	json   *json.Encoder
	record []byte
}

// NewWriter makes a writer. It gathers nothing: each message is one Write.
func NewWriter(to io.Writer) *Writer {
	w := &Writer{json: json.NewEncoder(to)}
	w.json.SetEscapeHTML(false)
	return w
}

// Write writes a message, whose slices it only borrows.
func (w *Writer) Write(m *Message) error {
	head := m.Message
	head.Body = nil
	w.record = message.Append(w.record[:0], &head)
	return w.json.Encode(line{
		Held: m.Held, Record: w.record,
		VHost: m.VHost, Queue: m.Queue, Exchange: string(m.Exchange), RoutingKey: string(m.RoutingKey),
		Redelivered: m.Flags&message.FlagRedelivered != 0, Uncertain: m.Uncertain, Properties: properties(m.Props), Body: m.Body,
	})
}

// properties are AMQP's, by the names of the HTTP API. Those that cannot be parsed are given as they are.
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

// text is a string where the bytes are one, else the bytes.
func text(b []byte) any {
	if utf8.Valid(b) {
		return string(b)
	}
	return map[string][]byte{"base64": b}
}
