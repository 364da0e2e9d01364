package usage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// Query selects the time range and grouping of a usage report.
type Query struct {
	From, To time.Time // whole hours; To is exclusive
	// The grouping of rows: by any combination of vhost, user and hour.
	ByVHost, ByUser, ByHour bool
}

// Row is the usage in a span of time. Fields that are not grouped by are empty.
type Row struct {
	VHost           string    `json:"vhost"`
	User            string    `json:"user"`
	From            time.Time `json:"from"`
	To              time.Time `json:"to"`
	Published       int64     `json:"published"`
	PublishedBytes  int64     `json:"published_bytes"`
	Delivered       int64     `json:"delivered"`
	DeliveredBytes  int64     `json:"delivered_bytes"`
	StoredByteHours float64   `json:"stored_byte_hours"`
	ConnectionHours float64   `json:"connection_hours"`
	Requests        int64     `json:"requests"`
}

// Group sets the grouping from a comma-separated list of names.
func (q *Query) Group(by string) error {
	q.ByVHost, q.ByUser, q.ByHour = false, false, false
	for name := range strings.SplitSeq(by, ",") {
		switch strings.TrimSpace(name) {
		case "vhost":
			q.ByVHost = true
		case "user":
			q.ByUser = true
		case "hour":
			q.ByHour = true
		case "":
		default:
			return fmt.Errorf("group_by is of vhost, user and hour, not %q", name)
		}
	}
	return nil
}

// hours returns the query's range of hours; to is exclusive.
func (q *Query) hours() (from, to int64) {
	return q.From.UnixMilli() / queue.HourMs, (q.To.UnixMilli() + queue.HourMs - 1) / queue.HourMs
}

// slot is the account and hour of a row.
type slot struct {
	queue.Account
	hour int64
}

// Sum builds rows from the hours that groups report and those filed in the ledger. An hour in both counts once.
func Sum(q Query, ledger *Ledger, groups []GroupUsage) ([]Row, error) {
	type groupHour struct {
		group uint64
		hour  int64
	}
	from, to := q.hours()
	sums, said := map[slot]*queue.Usage{}, map[groupHour]bool{}
	for _, g := range groups {
		for _, h := range g.Hours {
			if h.Hour >= from && h.Hour < to {
				said[groupHour{g.Group, h.Hour}] = true
				q.add(sums, &h)
			}
		}
	}
	err := ledger.Each(from, to, func(group uint64, h queue.HourUsage) {
		if !said[groupHour{group, h.Hour}] {
			q.add(sums, &h)
		}
	})
	if err != nil {
		return nil, err
	}
	rows := make([]Row, 0, len(sums))
	for s, used := range sums {
		rows = append(rows, q.row(s, used))
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.User, b.User))
	})
	return rows, nil
}

func (q *Query) add(sums map[slot]*queue.Usage, h *queue.HourUsage) {
	for i := range h.Accounts {
		var s slot
		if q.ByVHost {
			s.VHost = h.Accounts[i].VHost
		}
		if q.ByUser {
			s.User = h.Accounts[i].User
		}
		if q.ByHour {
			s.hour = h.Hour
		}
		if sums[s] == nil {
			sums[s] = &queue.Usage{}
		}
		sums[s].Add(&h.Accounts[i].Usage)
	}
}

func (q *Query) row(s slot, used *queue.Usage) Row {
	from, to := q.hours()
	if q.ByHour {
		from, to = s.hour, s.hour+1
	}
	return Row{
		VHost: s.VHost, User: s.User, From: beginOf(from), To: beginOf(to),
		Published: used.Published, PublishedBytes: used.PublishedBytes, Delivered: used.Delivered, DeliveredBytes: used.DeliveredBytes,
		StoredByteHours: rounded(float64(used.StoredByteSeconds) / 3600), ConnectionHours: rounded(float64(used.ConnectionMs) / queue.HourMs),
		Requests: used.Requests,
	}
}

// rounded rounds to three decimals.
func rounded(hours float64) float64 { return math.Round(hours*1000) / 1000 }
