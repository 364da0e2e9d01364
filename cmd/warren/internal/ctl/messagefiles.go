package ctl

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
)

var messageFileCommands = []*command{
	{name: "export_messages", group: messagesGroup, args: "<queue> <file_path | \"-\"> [--vhost <vhost>] [--match <conditions>] [--force]", least: 2, most: 2, tools: "!",
		help: "Writes the messages of a queue to a file, one line of JSON each, without removing them; --force replaces a file",
		banner: func(c *call) string {
			if c.args[1] == "-" {
				return ""
			}
			return fmt.Sprintf("Exporting messages of queue '%s' in vhost '%s' to %q ...", c.args[0], c.host(), c.args[1])
		},
		run: exportMessages},
	{name: "import_messages", group: messagesGroup, args: "<file_path | \"-\"> [<queue> [--vhost <vhost>] | --home]", least: 1, most: 2, tools: "!",
		help:   "Puts exported messages back into the queues that they were in, into another, or with --home into those in which they died",
		banner: bannerOf("Importing messages from {1:q} ..."),
		run:    importMessages},
}

// exportMessages writes messages to a file, which appears only when it is complete and synced, so that the messages can then be deleted safely.
func exportMessages(c *call) (output, error) {
	if old, err := os.Stat(c.args[1]); err == nil && c.args[1] != "-" && old.Mode().IsRegular() && old.Size() > 0 && !c.has("force") {
		return output{}, fail(exitData, "%s exists, and may have the only copy of its messages: name another file, or replace it with --force", c.args[1])
	}
	from, err := c.client.stream(http.MethodGet, api("queues", c.host(), c.args[0], "messages", "export")+"?"+url.Values{"match": {c.more["match"]}}.Encode(), nil)
	if err != nil {
		return output{}, noQueue(err)
	}
	defer from.Close()
	shown := &counted{progress: c.progress()}
	defer shown.end()
	fill := func(to io.Writer) error {
		_, err := io.Copy(io.MultiWriter(to, shown), from)
		return cutOff(err)
	}
	if c.args[1] == "-" {
		return output{}, fill(c.Stdout)
	}
	if err := writeFile(c.args[1], 0o600, fill); err != nil {
		if _, said := errors.AsType[*failure](err); !said {
			err = fail(exitData, "%v", err)
		}
		return output{}, err
	}
	return message("%s in %s, and still in the queue.", english.Count(shown.lines, "message is", "messages are"), c.args[1]), nil
}

func cutOff(err error) error {
	if err == nil {
		return nil
	}
	return fail(exitUnavailable, "not all messages came: %v", err)
}

// counted counts the lines written to it, and shows the count as progress.
type counted struct {
	*progress
	lines int
}

// Write implements io.Writer.
func (n *counted) Write(b []byte) (int, error) {
	n.lines += bytes.Count(b, []byte("\n"))
	n.say("%s", english.Count(n.lines, "message"))
	return len(b), nil
}

// importMessages sends a file of messages. Rejected lines are reported, and the others are imported.
func importMessages(c *call) (output, error) {
	path := api("messages", "import")
	switch home := c.has("home"); {
	case home && len(c.args) == 2:
		return output{}, fail(exitUsage, "messages go to a queue, or --home")
	case len(c.args) == 1 && c.vhost != "":
		return output{}, fail(exitUsage, "--vhost goes with a queue: without one, messages return to the vhosts that the file names")
	case home:
		path += "?to=origin"
	case len(c.args) == 2:
		path = api("queues", c.host(), c.args[1], "messages", "import")
	}
	from := c.Stdin
	if c.args[0] != "-" {
		file, err := os.Open(c.args[0])
		if err != nil {
			return output{}, fail(exitData, "%v", err)
		}
		defer file.Close()
		from = file
	}
	shown := &counted{progress: c.progress()}
	defer shown.end()
	lines := &wholeLines{from: plaintext.Reader(from)}
	interrupted, stop := interrupt.Context()
	defer stop()
	defer context.AfterFunc(interrupted, func() {
		lines.ending.Store(true)
		fmt.Fprintln(c.Stderr, "Interrupted: waiting for the lines that are under way ...")
	})()
	said, err := c.client.stream(http.MethodPost, path, io.TeeReader(lines, shown))
	var in importResult
	if r, is := errors.AsType[*refusal](err); is && json.Unmarshal(r.body, &in) == nil {
		shown.end()
		in.listRefused(c.Stderr)
	}
	if err != nil {
		if sent := lines.passed.Load(); sent > 0 && status(err) == 0 {
			fmt.Fprintf(c.Stderr, "The import broke off after %s; it is not known how many are in their queues: see list_queues.\n", english.Count(sent, "line"))
		}
		return output{}, noQueue(err)
	}
	defer said.Close()
	if err := json.NewDecoder(said).Decode(&in); err != nil {
		return output{}, cutOff(err)
	}
	shown.end()
	in.listRefused(c.Stderr)
	if in.Next == 0 && lines.cut.Load() {
		in.Next = int(lines.passed.Load()) + 1
	}
	imported := english.Count(in.Messages, "message is in its queue", "messages are in their queues")
	refused := english.Count(len(in.Refused), "line was refused", "lines were refused")
	switch {
	case in.Next > 0:
		return output{}, fail(exitData, "%s, and %s; those from line %d on were not looked at", imported, refused, in.Next)
	case len(in.Refused) > 0:
		return output{}, fail(exitData, "%s, and %s", imported, refused)
	}
	return message("%s.", imported), nil
}

// importResult is the answer to an import, also to an interrupted one.
type importResult struct {
	Messages, Next int
	Refused        []struct {
		Line   int
		Reason string
	}
}

func (in *importResult) listRefused(to io.Writer) {
	for _, r := range in.Refused {
		fmt.Fprintf(to, "line %d: %s\n", r.Line, escapes.Replace(r.Reason))
	}
}

// wholeLines is a reader that can be stopped at a line boundary, so that the broker reports a result for everything it was sent.
//
// owner: the request that reads it; any goroutine may use the atomic fields
type wholeLines struct {
	from   io.Reader
	within bool // in the middle of a line
	passed atomic.Int64
	ending atomic.Bool // a stop was requested
	cut    atomic.Bool // it has stopped because of that request
}

// Read implements io.Reader.
func (l *wholeLines) Read(b []byte) (n int, err error) {
	if l.within || !l.ending.Load() {
		n, err = l.from.Read(b)
	}
	if l.ending.Load() { // possibly set during the read
		if !l.within {
			l.cut.Store(true)
			return 0, io.EOF
		}
		if at := bytes.IndexByte(b[:n], '\n'); at >= 0 {
			n, err = at+1, nil
		}
	}
	if n > 0 {
		l.within = b[n-1] != '\n'
		l.passed.Add(int64(bytes.Count(b[:n], []byte("\n"))))
	}
	return n, err
}
