package jobs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"github.com/warrenmq/warren/broker/browse"
)

// Task describes which messages to move, and where to. Its JSON is stored in the queue's state, so the field names must not change.
type Task struct {
	User     string   `json:"user"`               // the requester
	Checked  bool     `json:"checked,omitempty"`  // the user's permissions are not in the Catalog: they were checked when the job began
	NoTopic  bool     `json:"no_topic,omitempty"` // the target was no topic exchange then, so no routing key was checked
	Match    string   `json:"match,omitempty"`    // in the syntax of browse.Parse; empty matches everything
	Messages []string `json:"messages,omitempty"` // only these, by name, in queue order
	To       To       `json:"to"`
	Mark     string   `json:"mark"` // a unique value by which the requester finds the job
}

// To is where messages go.
type To struct {
	Word       string // origin, exchange or nowhere; "" if the fields below apply
	VHost      string // default: that of the queue
	Queue      string
	Exchange   string
	ByExchange bool    // the target is Exchange, which may be ""
	RoutingKey *string // nil: the message's own
}

// Words for To.
const (
	Origin   = "origin"   // the queue from which it was first dead-lettered
	Exchange = "exchange" // the exchange it originally came through, with its current bindings
	Nowhere  = "nowhere"  // the messages are deleted
)

// place is the JSON form of a To without a Word.
type place struct {
	VHost      string  `json:"vhost,omitempty"`
	Queue      *string `json:"queue,omitempty"`
	Exchange   *string `json:"exchange,omitempty"`
	RoutingKey *string `json:"routing_key,omitempty"`
}

var errTo = errors.New(`"to" is "origin", "exchange", "nowhere", {"queue": "..."} or {"exchange": "...", "routing_key": "..."}`)

// UnmarshalJSON reads a word or an object.
func (t *To) UnmarshalJSON(data []byte) error {
	*t = To{}
	if json.Unmarshal(data, &t.Word) == nil {
		if t.Word != Origin && t.Word != Exchange && t.Word != Nowhere {
			return errTo
		}
		return nil
	}
	var p place
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err := d.Decode(&p)
	if _, mistyped := errors.AsType[*json.UnmarshalTypeError](err); mistyped {
		return errTo
	} else if err != nil {
		return fmt.Errorf("%w: %w", errTo, err)
	}
	if (p.Queue == nil) == (p.Exchange == nil) || p.Queue != nil && p.RoutingKey != nil {
		return errTo
	}
	t.VHost, t.RoutingKey = p.VHost, p.RoutingKey
	if p.Queue != nil {
		t.Queue = *p.Queue
		return nil
	}
	t.Exchange, t.ByExchange = *p.Exchange, true
	return nil
}

// MarshalJSON writes what UnmarshalJSON reads.
func (t To) MarshalJSON() ([]byte, error) {
	if t.Word != "" {
		return json.Marshal(t.Word)
	}
	p := place{VHost: t.VHost, RoutingKey: t.RoutingKey}
	if t.ByExchange {
		p.Exchange = &t.Exchange
	} else {
		p.Queue = &t.Queue
	}
	return json.Marshal(p)
}

// MessagesMax is how many messages can be named in one task.
const MessagesMax = 10_000

// Check validates a task.
func (t *Task) Check() error {
	if t.To == (To{}) {
		return errTo
	}
	if key := t.To.RoutingKey; key != nil && len(*key) > math.MaxUint8 {
		return fmt.Errorf("routing_key has %d octets, and may have %d", len(*key), math.MaxUint8)
	}
	if t.Match != "" && len(t.Messages) > 0 {
		return errors.New("messages are either named or matched")
	}
	if len(t.Messages) > MessagesMax {
		return fmt.Errorf("%d messages are named; %d are the most", len(t.Messages), MessagesMax)
	}
	for _, name := range t.Messages {
		if _, err := browse.PlaceOf(name); err != nil {
			return err
		}
	}
	_, err := browse.Parse(t.Match)
	return err
}
