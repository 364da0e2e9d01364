package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
)

var jobCommands = []*command{
	{name: "retry_dead_letters", group: messagesGroup, args: "<queue> [--vhost <vhost>] [--match <conditions>] [--no-wait]", least: 1, most: 1, tools: "!",
		help:   "Sends dead letters back to the queues in which they died",
		banner: bannerOf("Sending dead letters from queue '{1}' in vhost '{vhost}' back to where they died ..."),
		run:    func(c *call) (output, error) { return c.move(c.more["match"], "origin") }},
	{name: "move_messages", group: messagesGroup, least: 1, most: 2, tools: "!",
		args:   "<queue> (<new queue> [--to-vhost <vhost>] | --exchange <exchange> [--routing-key <key>]) [--vhost <vhost>] [--match <conditions>] [--no-wait]",
		help:   "Moves messages to another queue, or publishes them again",
		banner: bannerOf("Moving messages out of queue '{1}' in vhost '{vhost}' ..."),
		run:    (*call).moveElsewhere},
	{name: "delete_messages", group: messagesGroup, args: "<queue> <conditions> [--vhost <vhost>] [--no-wait]", least: 2, most: 2, tools: "!",
		help:   "Deletes the messages of a queue that match; purge_queue deletes all",
		banner: bannerOf("Deleting messages of queue '{1}' in vhost '{vhost}' that match {2} ..."),
		run: func(c *call) (output, error) {
			if strings.TrimSpace(c.args[1]) == "" {
				return output{}, fail(exitUsage, "there are no conditions: purge_queue deletes all messages")
			}
			return c.move(c.args[1], "nowhere")
		}},
	{name: "list_jobs", group: messagesGroup, most: 0, tools: "!", help: "Lists the jobs that move messages, and their progress",
		banner: bannerOf("Listing jobs ..."),
		run: func(c *call) (output, error) {
			var list []jobOf
			err := c.client.get(api("jobs"), &list)
			return jobTable(list...), asData(err)
		}},
	jobCommand("pause_job", "Pauses a job", http.MethodPut, map[string]string{"state": "paused"}),
	jobCommand("resume_job", "Resumes a paused job", http.MethodPut, map[string]string{"state": "running"}),
	jobCommand("cancel_job", "Cancels a job; messages that are not in transit yet stay", http.MethodDelete, nil),
}

// jobCommand returns a command that changes the state of a job.
func jobCommand(name, help, method string, body any) *command {
	return &command{name: name, group: messagesGroup, args: "<job>", least: 1, most: 1, tools: "!", help: help,
		run: func(c *call) (output, error) {
			var j jobOf
			err := c.client.do(method, api("jobs", c.args[0]), body, &j)
			return jobTable(j), noJob(err)
		}}
}

// jobOf is a job as the API shows it.
type jobOf struct {
	ID     string          `json:"id"`
	VHost  string          `json:"vhost"`
	Queue  string          `json:"queue"`
	State  string          `json:"state"`
	To     json.RawMessage `json:"to"`
	Total  int64           `json:"total"`
	Looked int64           `json:"looked_at"`
	Moved  int64           `json:"moved"`
	Stayed int64           `json:"stayed"`
	Rate   float64         `json:"rate"`
	// Problem is what blocks the job's messages. Because counts the messages that were not moved, by reason.
	Problem string         `json:"problem"`
	Because map[string]int `json:"stayed_because"`
}

func jobTable(list ...jobOf) output {
	out := output{columns: []string{"id", "vhost", "queue", "to", "state", "total", "looked_at", "moved", "stayed", "why"}}
	for i := range list {
		j := &list[i]
		out.rows = append(out.rows, []any{j.ID, j.VHost, j.Queue, strings.Trim(string(j.To), `"`), j.State, j.Total, j.Looked, j.Moved, j.Stayed, j.why()})
	}
	return out
}

// moveElsewhere moves messages to the queue or the exchange given on the command line.
func (c *call) moveElsewhere() (output, error) {
	to := map[string]string{}
	exchange, byExchange := c.more["exchange"]
	switch {
	case byExchange == (len(c.args) == 2):
		return output{}, fail(exitUsage, "messages go to a queue, or to an --exchange")
	case byExchange:
		to["exchange"] = exchange
		if key, given := c.more["routing-key"]; given {
			to["routing_key"] = key
		}
	case c.more["routing-key"] != "":
		return output{}, fail(exitUsage, "--routing-key goes with --exchange: messages that go to a queue keep their keys")
	default:
		to["queue"] = c.args[1]
	}
	if vhost := c.more["to-vhost"]; vhost != "" {
		to["vhost"] = vhost
	}
	return c.move(c.more["match"], to)
}

// move starts a job, and waits for it unless --no-wait is given.
func (c *call) move(match string, to any) (output, error) {
	var j jobOf
	body := map[string]any{"match": match, "to": to}
	if err := c.client.do(http.MethodPost, api("queues", c.host(), c.args[0], "moves"), body, &j); err != nil {
		return output{}, noQueue(err)
	}
	if c.has("no-wait") {
		return jobTable(j), nil
	}
	if err := c.awaitJob(&j); err != nil {
		return output{}, err
	}
	out := jobTable(j)
	if err := j.shortfall(); err != nil {
		return output{}, cmp.Or(out.write(c), err)
	}
	return out, nil
}

// awaitJob updates j, and shows its progress, until it ends.
func (c *call) awaitJob(j *jobOf) error {
	shown := c.progress()
	defer shown.end()
	interrupted, stop := interrupt.Context()
	defer stop()
	for j.State == "running" || j.State == "paused" {
		shown.say("%s", j.bar())
		select {
		case <-time.After(pollPause):
		case <-interrupted.Done():
			return fail(exitUnavailable, "interrupted, but the job goes on: cancel_job %s stops it", j.ID)
		}
		*j = jobOf{ID: j.ID} // the API omits a problem that is over
		if err := c.client.get(api("jobs", j.ID), j); err != nil {
			return fail(exitUnavailable, "job %s goes on; list_jobs shows how far it is: %v", j.ID, err)
		}
	}
	return nil
}

// shortfall returns an error if a job has ended without moving all that it was to move.
func (j *jobOf) shortfall() error {
	switch {
	case j.State == "cancelled":
		return fail(exitData, "job %s was cancelled", j.ID)
	case j.Stayed > 0:
		return fail(exitData, "%s in queue '%s'", english.Count(j.Stayed, "message has stayed", "messages have stayed"), j.Queue)
	}
	return nil
}

// pollPause is the interval at which a job's progress is polled.
const pollPause = 100 * time.Millisecond

// barWidth is the width of a progress bar, in characters.
const barWidth = 30

// bar returns a job's progress bar.
func (j *jobOf) bar() string {
	full := int(min(barWidth, barWidth*j.Looked/max(j.Total, 1)))
	line := fmt.Sprintf("[%s%s] %d of %d looked at, %d moved, %.0f/s; job %s %s", strings.Repeat("#", full), strings.Repeat(".", barWidth-full),
		j.Looked, j.Total, j.Moved, j.Rate, j.ID, j.State)
	if j.Problem != "" {
		line += ": " + j.Problem
	}
	return line
}

// why returns what blocks the job's messages, or why some were not moved.
func (j *jobOf) why() string {
	if j.Problem != "" {
		return j.Problem
	}
	var list []string
	for _, reason := range sorted(j.Because) {
		list = append(list, fmt.Sprintf("%s: %d", strings.ReplaceAll(reason, "_", " "), j.Because[reason]))
	}
	return strings.Join(list, ", ")
}

func noJob(err error) error { return asData(ifMissing(err, fail(exitData, "there is no such job"))) }
