package jsonline

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/protocol"
)

// errLine is returned, wrapped, for a line that is not in Writer's format.
var errLine = errors.New("this is not a message as Warren exports it")

// originFlags mark a message's identity at its origin: its letter number in a queue's outbox, and its producer's sequence number. Imported
// there with them, it would be taken for a duplicate of itself.
const originFlags = message.FlagLetter | message.FlagProducer

// Parse reads a message that a Writer wrote.
func Parse(text []byte) (m Message, err error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // on any line, since files may be concatenated
	l, err := decode(text)
	if err != nil {
		return m, fmt.Errorf("%w: %w", errLine, inPlainWords(err))
	}
	if l.Queue == "" || l.VHost == "" {
		return m, fmt.Errorf("%w: it does not say which queue of which vhost", errLine)
	}
	if err := l.checkKeys(text); err != nil {
		return m, fmt.Errorf("%w: %w", errLine, err)
	}
	if len(l.Record) == 0 {
		m.Message, err = l.fromFields()
	} else if err = message.Parse(l.Record, &m.Message); err == nil {
		err = l.checkAgainstRecord(&m.Message)
	}
	if len(l.Record) == 0 || err != nil { // a record that agrees with the text has the right bytes
		err = cmp.Or(checkEncoding(text), err)
	}
	if err != nil {
		return m, fmt.Errorf("%w: %w", errLine, err)
	}
	m.VHost, m.Queue, m.Held, m.Uncertain, m.Body = l.VHost, l.Queue, l.Held, l.Uncertain, l.Body
	m.Flags &^= originFlags
	if m.Uncertain { // a consumer may have settled it
		m.Flags |= message.FlagRedelivered
	}
	return m, nil
}

// readLine is a line whose properties are still text: they are decoded only if somebody has changed them.
type readLine line[json.RawMessage]

// decode reads the fields of a line. Its record and body are most of it, and are kept from the slower JSON decoder if they stand where Writer puts them.
func decode(text []byte) (l readLine, err error) {
	if rest, closed := bytes.CutSuffix(bytes.TrimSpace(text), []byte("}")); closed {
		rest, body := cutBase64(rest, `,"body":`)
		rest, record := cutBase64(rest, `,"record":`)
		if body != nil && record != nil && json.Unmarshal(append(slices.Clip(rest), '}'), &l) == nil {
			l.Record, l.Body = record, body
			return l, nil
		}
	}
	err = decodeExact(text, &l)
	return l, err
}

// inPlainWords rewrites the decoder's error for a value of the wrong type, which names Go's types.
func inPlainWords(err error) error {
	wrong, is := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case !is:
		return err
	case wrong.Field == "":
		return errors.New("it is no JSON object")
	case wrong.Type.Kind() == reflect.Slice:
		return fmt.Errorf("%q has to be a string of Base64", wrong.Field)
	case wrong.Type.Kind() == reflect.Bool:
		return fmt.Errorf("%q has to be true or false", wrong.Field)
	}
	return fmt.Errorf("%q has to be a string", wrong.Field)
}

// cutBase64 cuts a key and its string of Base64 from the end of a text. The value is nil if the text does not end so.
func cutBase64(text []byte, key string) (rest, value []byte) {
	rest, value, _ = bytes.Cut(text, []byte(key+`"`))
	encoded, ends := bytes.CutSuffix(value, []byte(`"`))
	value, err := base64.StdEncoding.AppendDecode([]byte{}, encoded)
	if !ends || err != nil {
		return text, nil
	}
	return rest, value
}

// decodeExact decodes one JSON value without rounding its numbers.
func decodeExact(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err := d.Decode(into)
	if err == nil && len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
		return errors.New("the line goes on behind the message")
	}
	return err
}

// checkEncoding rejects well-formed JSON in which the decoder has replaced stray bytes, or half a surrogate pair, with U+FFFD.
func checkEncoding(text []byte) error {
	_, err := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true)).ReadValue()
	if wrong, is := errors.AsType[*jsontext.SyntacticError](err); is {
		return fmt.Errorf("the text at byte %d is not UTF-8: save the file as UTF-8", wrong.ByteOffset+1)
	}
	return err
}

// checkKeys rejects a line whose message would lose its body or its properties to a misnamed key. A line with a record may have further keys.
func (l *readLine) checkKeys(text []byte) error {
	switch {
	case l.Body == nil && l.Payload != nil && l.Payload != "":
		return errors.New(`it has a "payload": write that as "body", in Base64`)
	case len(l.Record) == 0:
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		return d.Decode(new(readLine))
	case l.Body == nil:
		var given struct{ Body json.RawMessage } // Writer may write null for an empty one
		if json.Unmarshal(text, &given) != nil || given.Body == nil {
			return errors.New(`it has no "body"`)
		}
	}
	return nil
}

// checkAgainstRecord rejects a line whose readable fields were edited, since the record would override the edit.
func (l *readLine) checkAgainstRecord(m *message.Message) error {
	if _, err := protocol.ParseProperties(m.Props); err != nil {
		return err
	}
	var was bytes.Buffer
	if err := newEncoder(&was).Encode(properties(m.Props)); err != nil {
		return err
	}
	if l.Exchange != asRead(m.Exchange) || l.RoutingKey != asRead(m.RoutingKey) || !sameJSON(l.Properties, bytes.TrimSpace(was.Bytes())) {
		return errors.New(`its exchange, routing_key or properties are not those of its record: remove "record", and they count; types of headers are guessed then`)
	}
	return nil
}

// asRead returns a name as it comes back from JSON, which replaces each byte that is no UTF-8.
func asRead(name []byte) string { return string(bytes.Runes(name)) }

// sameJSON reports whether two texts are the same value. Numbers may be formatted differently, or rounded as JavaScript does.
func sameJSON(a, b []byte) bool {
	var x, y any
	return bytes.Equal(a, b) || json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
