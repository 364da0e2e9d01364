package management

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/usage"
)

func usageRoutes() []route {
	return []route{api.Get("/usage", api.Monitor, (*request).usage, "Usage of vhosts by user and hour, as JSON or CSV")}
}

// usageHere returns the usage that the groups led on this node have not yet written to the metadata.
func (s *Server) usageHere(ctx context.Context, _ struct{}) (list []usage.GroupUsage, err error) {
	if s.Usage == nil {
		return nil, nil
	}
	counting := s.Usage.Groups()
	for _, g := range s.Groups() {
		if !slices.Contains(counting, g.ID) {
			continue
		}
		said, err := group.Asked(ctx, g, func(set *queue.Set) usage.GroupUsage {
			hours, filed := set.Usage()
			return usage.GroupUsage{Group: g.ID, Hours: hours, Filed: int64(filed), Entry: set.Entry()}
		})
		if err == nil {
			list = append(list, said)
		}
	}
	return list, nil
}

// countRequest bills the request to its user. The local operator is not billed.
func (q *request) countRequest() {
	u := q.Usage
	if u == nil || q.Principal.Name() == "" || q.Principal.IsOperator() || !u.Tally.Counts() {
		return
	}
	account := queue.Account{User: q.Principal.Name()}
	if vhost := q.Values["vhost"]; q.Catalog.VHost(vhost) != nil { // otherwise every made-up vhost name would be kept for weeks
		account.VHost = vhost
	}
	u.Tally.Add(account, &queue.Usage{Requests: 1})
}

func (q *request) usage() (*api.Answer, error) {
	if q.Usage == nil {
		return nil, api.Missing("what users use is not counted: usage.enabled is off")
	}
	if !q.Usage.Tally.Counts() {
		return nil, api.BadRequest("usage is counted once the upgrade is finalised: rabbitmqctl enable_feature_flag all")
	}
	asked, err := q.usageAsked()
	if err != nil {
		return nil, api.BadRequest(err.Error())
	}
	groups, err := q.unfiled()
	if err != nil {
		return nil, err
	}
	rows, err := usage.Sum(asked, q.Usage.Ledger, groups)
	if err != nil {
		return nil, err
	}
	if q.HTTP.URL.Query().Get("format") == "csv" || strings.HasPrefix(q.HTTP.Header.Get("Accept"), "text/csv") {
		return &api.Answer{Status: http.StatusOK, Body: usageTable(rows), Download: "usage.csv"}, nil
	}
	return api.OK(rows)
}

// usageAsked parses the query. By default it covers the entire retention period.
func (q *request) usageAsked() (asked usage.Query, err error) {
	query := q.HTTP.URL.Query()
	if query.Has("vhost") || query.Has("user") {
		return asked, errors.New("usage covers all vhosts and users: group_by shows each by itself")
	}
	by := "vhost,user"
	if query.Has("group_by") {
		by = query.Get("group_by")
	}
	if err := asked.Group(by); err != nil {
		return asked, err
	}
	now := time.UnixMilli(q.Usage.Now())
	if asked.From, err = parseTime(query.Get("from"), now.Add(-q.Usage.Keep)); err != nil {
		return asked, fmt.Errorf("from: %w", err)
	}
	asked.To, err = parseTime(query.Get("to"), now.Add(time.Hour).Truncate(time.Hour))
	if err != nil {
		return asked, fmt.Errorf("to: %w", err)
	}
	if query.Get("from") != "" && query.Get("to") != "" && asked.From.After(asked.To) {
		return asked, errors.New("from is later than to")
	}
	return asked, nil
}

// secondsDigits is the length of a time in seconds, from 2001 to 2286. Another number is a date without hyphens, or milliseconds.
const secondsDigits = 10

// parseTime parses a date, an RFC 3339 time, or seconds since the epoch.
func parseTime(text string, otherwise time.Time) (time.Time, error) {
	if text == "" {
		return otherwise, nil
	}
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil && (seconds == 0 || len(text) == secondsDigits) {
		return time.Unix(seconds, 0), nil
	}
	for _, layout := range []string{time.DateOnly, "2006-01-02T15", "2006-01-02T15:04", time.RFC3339} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return otherwise, fmt.Errorf("%q is no time: it is like 2026-12-31, 2026-12-31T23:00:00Z, or seconds since 1970", text)
}

// unfiled returns the usage that the groups have not yet written to the metadata, and waits until this node sees what they have written. It
// fails if any group does not answer, because the bill would be wrong.
func (q *request) unfiled() ([]usage.GroupUsage, error) {
	s, newest := q.Server, map[uint64]usage.GroupUsage{}
	said, _ := s.askUsage.Everywhere(q.Context(), struct{}{}) // this node always answers
	for _, list := range said {
		for _, g := range list {
			if known, is := newest[g.Group]; !is || known.Entry < g.Entry {
				newest[g.Group] = g
			}
		}
	}
	var all []usage.GroupUsage
	var filed int64
	for _, id := range s.Usage.Groups() {
		g, answers := newest[id]
		if !answers {
			return nil, unavailable("group %d does not say what was used: it has no leader, or its node does not answer or lacks usage.enabled", id)
		}
		all, filed = append(all, g), max(filed, g.Filed)
	}
	ctx, cancel := context.WithTimeout(q.Context(), cluster.NodeTime)
	defer cancel()
	if s.Usage.Ledger.Wait(ctx, filed) != nil {
		return nil, unavailable("this node does not have the newest metadata")
	}
	return all, nil
}

func unavailable(format string, values ...any) *api.Failure {
	return &api.Failure{Status: http.StatusServiceUnavailable, Kind: "unavailable", Reason: fmt.Sprintf(format, values...)}
}

func usageTable(rows []usage.Row) api.Table {
	t := api.Table{{
		"vhost", "user", "from", "to", "published", "published_bytes", "delivered", "delivered_bytes", "stored_byte_hours", "connection_hours", "requests",
	}}
	for i := range rows {
		r := &rows[i]
		t = append(t, []any{
			r.VHost, r.User, r.From.Format(time.RFC3339), r.To.Format(time.RFC3339), r.Published, r.PublishedBytes, r.Delivered, r.DeliveredBytes,
			r.StoredByteHours, r.ConnectionHours, r.Requests,
		})
	}
	return t
}
