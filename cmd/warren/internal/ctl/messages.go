package ctl

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/warrenmq/warren/broker/english"
)

const messagesGroup = "Messages"

var messageCommands = []*command{
	{name: "browse_queue", group: messagesGroup, args: "<queue> [--vhost <vhost>] [--offset <n>] [--since <time>] [--count <n>] [--match <conditions>]", least: 1, most: 1, tools: "!",
		help:   "Shows messages of a queue without removing them",
		banner: bannerOf("Messages of queue '{1}' in vhost '{vhost}' ..."),
		run:    func(c *call) (output, error) { return c.browse(c.more["match"], "50") }},
	{name: "list_deaths", group: messagesGroup, args: "<queue> [--vhost <vhost>] [--match <conditions>]", least: 1, most: 1, tools: "!",
		help:   "Tells where the dead letters of a queue died, why and when",
		banner: bannerOf("Deaths of the messages in queue '{1}' in vhost '{vhost}' ..."),
		run:    (*call).listDeaths},
	{name: "search_queue", group: messagesGroup, args: "<queue> <conditions> [--vhost <vhost>] [--count <n>]", least: 2, most: 2, tools: "!",
		help:   "Finds messages in a queue, such as: search_queue orders 'headers.customer = 42 and age > 1h'",
		banner: bannerOf("Searching queue '{1}' in vhost '{vhost}' for {2} ..."),
		run:    func(c *call) (output, error) { return c.browse(c.args[1], "1000") }},
}

// deathsOf summarises the dead letters with the same original queue and reason.
type deathsOf struct {
	Queue  string `json:"died_in"`
	Reason string `json:"reason"`
	Count  int64  `json:"count"`
	First  int64  `json:"first"`
	Last   int64  `json:"last"`
}

// listDeaths adds up the broker's results page by page.
func (c *call) listDeaths() (output, error) {
	type kind struct{ queue, reason string }
	all, looked := map[kind]deathsOf{}, 0
	query := url.Values{"match": {c.more["match"]}}
	shown := c.progress()
	defer shown.end()
	for {
		var page struct {
			Deaths []deathsOf
			Looked int `json:"looked_at"`
			Next   string
		}
		if err := c.client.get(api("queues", c.host(), c.args[0], "deaths")+"?"+query.Encode(), &page); err != nil {
			return output{}, noQueue(err)
		}
		for _, d := range page.Deaths {
			if old, known := all[kind{d.Queue, d.Reason}]; known {
				d.Count, d.First, d.Last = d.Count+old.Count, min(d.First, old.First), max(d.Last, old.Last)
			}
			all[kind{d.Queue, d.Reason}] = d
		}
		looked += page.Looked
		if page.Next == "" {
			break
		}
		query.Set("from", page.Next)
		shown.say("%s looked at", english.Count(looked, "message"))
	}
	list := slices.SortedFunc(maps.Values(all), func(a, b deathsOf) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Reason, b.Reason))
	})
	out := output{columns: []string{"died_in", "reason", "messages", "first", "last"}}
	for _, d := range list {
		out.rows = append(out.rows, []any{d.Queue, d.Reason, d.Count, formatMs(d.First), formatMs(d.Last)})
	}
	return out, nil
}

// formatMs formats a time given in milliseconds as RFC 3339.
func formatMs(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// messageOf is a message as the API shows it.
type messageOf struct {
	ID         string      `json:"id"`
	State      string      `json:"state"`
	Exchange   string      `json:"exchange"`
	RoutingKey string      `json:"routing_key"`
	Size       json.Number `json:"payload_bytes"`
	Payload    string      `json:"payload"`
	Encoding   string      `json:"payload_encoding"`
}

// payloadWidth is how many characters of a body a table row shows.
const payloadWidth = 80

// browse shows up to --count matching messages. The broker searches page by page.
func (c *call) browse(match, count string) (output, error) {
	count = cmp.Or(c.more["count"], count)
	most, err := strconv.Atoi(count)
	if err != nil || most < 1 {
		return output{}, fail(exitUsage, "--count %s: that is no number of messages", count)
	}
	query := url.Values{"match": {match}, "offset": {c.more["offset"]}}
	if since := c.more["since"]; since != "" {
		from, err := parseSince(since)
		if err != nil {
			return output{}, err
		}
		query.Set("since", strconv.FormatInt(from.UnixMilli(), 10))
	}
	if !c.machine() {
		query.Set("truncate", strconv.Itoa(4*payloadWidth))
	}
	out := output{columns: []string{"id", "state", "exchange", "routing_key", "bytes", "payload"}}
	found, looked := []json.RawMessage{}, 0
	shown := c.progress()
	defer shown.end()
	for {
		query.Set("count", strconv.Itoa(min(most-len(found), 1000)))
		var page struct {
			Messages []json.RawMessage
			Looked   int `json:"looked_at"`
			Next     string
			Offset   json.Number
		}
		if err := c.client.get(api("queues", c.host(), c.args[0], "messages")+"?"+query.Encode(), &page); err != nil {
			return output{}, noQueue(err)
		}
		found, looked = append(found, page.Messages...), looked+page.Looked
		if page.Next == "" || len(found) >= most {
			break
		}
		query.Set("from", page.Next)
		query.Set("offset", page.Offset.String())
		shown.say("%s looked at, %d found", english.Count(looked, "message"), len(found))
	}
	if c.formatter == "json" {
		return output{value: found}, nil
	}
	for _, raw := range found {
		var m messageOf
		if err := json.Unmarshal(raw, &m); err != nil {
			return output{}, err
		}
		out.rows = append(out.rows, []any{m.ID, m.State, m.Exchange, m.RoutingKey, m.Size, m.line(c.machine())})
	}
	return out, nil
}

// parseSince parses a time, or a duration before the present.
func parseSince(text string) (time.Time, error) {
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at, nil
	}
	ago, err := time.ParseDuration(text)
	if err != nil {
		return time.Time{}, fail(exitUsage, "--since %s: write how long ago, as 90m, or a time, as 2026-12-24T18:00:00Z", text)
	}
	return time.Now().Add(-ago), nil
}

// line returns the body for a table row: complete for machine-readable output, otherwise only its start.
func (m *messageOf) line(whole bool) string {
	if whole {
		return m.Payload
	}
	shown := []rune(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '·'
	}, m.Payload))
	if len(shown) > payloadWidth {
		return string(shown[:payloadWidth]) + "…"
	}
	return string(shown)
}

func noQueue(err error) error {
	return asData(ifMissing(err, fail(exitData, "there is no such queue")))
}
