package datatools

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
)

// Limits of one batch of imported messages. A larger message still goes into one batch.
const (
	importBytes    = 4 << 20
	importMessages = 1000
)

// importStore puts exported messages into the queues of a running broker.
func importStore(args []string) error {
	values, file, err := settingsAndPath(args, errStoreUsage)
	if err != nil {
		return err
	}
	ctx, stop := interrupt.Context()
	defer stop()
	from, _, err := input(ctx, file)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	client, socket := operatorClient(values)
	in, shown := newExportReader(from), newProgress(0)
	for done := 0; ; {
		lines, count, err := in.next()
		if ctx.Err() != nil { // every submitted batch was waited for, so the count is right
			err = errors.New("interrupted")
		}
		if err == nil && count > 0 {
			err = post(client, socket, "import", "application/x-ndjson", lines)
		}
		if err != nil || count == 0 {
			shown.end()
		}
		if err != nil {
			return fmt.Errorf("%s: %s imported, then: %w", inputName(file), english.Count(done, "message"), err)
		}
		if done += count; count == 0 {
			_, err := fmt.Fprintf(os.Stdout, "%s imported\n", english.Count(done, "message"))
			return err
		}
		shown.say("%s imported", english.Count(done, "message"))
	}
}

// exportReader reads messages as warren store export writes them, or as jq outputs them: over several lines each, or in an array.
type exportReader struct {
	from  *bufio.Reader
	json  *jsontext.Decoder
	begun bool
	list  bool
	count int
}

func newExportReader(from io.Reader) *exportReader {
	r := bufio.NewReaderSize(plaintext.Reader(from), 1<<20)
	return &exportReader{from: r, json: jsontext.NewDecoder(r, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))}
}

// next returns the next batch of messages, one per line; none at the end.
func (x *exportReader) next() (lines []byte, count int, err error) {
	if err := x.begin(); err != nil {
		return nil, 0, err
	}
	to := bytes.NewBuffer(nil)
	for to.Len() < importBytes && count < importMessages && x.more() {
		one, err := x.json.ReadValue()
		if err != nil {
			return nil, 0, fmt.Errorf("message %d is damaged, or cut off: %w", x.count+1, cause(err))
		}
		x.count++
		if _, err := jsonline.Parse(one); err != nil {
			return nil, 0, fmt.Errorf("message %d: %w", x.count, err)
		}
		if err := json.Compact(to, one); err != nil {
			return nil, 0, err
		}
		to.WriteByte('\n')
		count++
	}
	if count == 0 {
		return nil, 0, x.end()
	}
	return to.Bytes(), count, nil
}

// more reports whether a message follows, whole or damaged.
func (x *exportReader) more() bool {
	kind := x.json.PeekKind()
	if kind == jsontext.KindInvalid { // the end of the input, or text that is not JSON
		return len(bytes.TrimSpace(x.json.UnreadBuffer())) > 0
	}
	return kind != jsontext.KindEndArray && kind != jsontext.KindEndObject
}

// cause strips the decoder's name, and its offsets in the converted text, from an error.
func cause(err error) error { return cmp.Or(errors.Unwrap(err), err) }

// begin skips the opening bracket of an array.
func (x *exportReader) begin() error {
	if x.begun {
		return nil
	}
	x.begun = true
	for {
		c, err := x.from.ReadByte()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
			continue
		}
		if err := x.from.UnreadByte(); err != nil || c != '[' {
			return err
		}
		x.list = true
		_, err = x.json.ReadToken()
		return err
	}
}

// end checks that nothing follows the last message.
func (x *exportReader) end() error {
	if x.list {
		if _, err := x.json.ReadToken(); err != nil {
			return fmt.Errorf("the list has no end behind message %d: %w", x.count, cause(err))
		}
		x.list = false
	}
	if _, err := x.json.ReadToken(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("there is something behind message %d that is none", x.count)
	}
	return nil
}
