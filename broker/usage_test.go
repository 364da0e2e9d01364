package broker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/usage"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// payer is a broker that counts what is used, with a clock that is moved by hand.
type payer struct {
	*broker.Broker
	t   *testing.T
	now atomic.Int64
}

// noon is when the clock begins.
var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func startPayer(t *testing.T, change ...func(*broker.Config)) *payer {
	t.Helper()
	p := &payer{t: t}
	p.now.Store(noon.UnixMilli())
	p.Broker = start(t, append([]func(*broker.Config){func(c *broker.Config) {
		c.Usage.On, c.Clock, c.Management = true, p.now.Load, []listen.Spec{{Address: "127.0.0.1:0"}}
		c.Metrics = c.Management
	}}, change...)...)
	return p
}

// ask gives what the API says.
func (p *payer) ask(query, accept string) (status int, body string) {
	p.t.Helper()
	r, err := http.NewRequest(http.MethodGet, "http://"+p.Listeners()[1].Addr.String()+"/api/usage?"+query, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Accept", accept)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return answer.StatusCode, string(data)
}

// bill gives the messages of each row: "vhost user hour: published delivered; ".
func (p *payer) bill(query string) (text string) {
	p.t.Helper()
	status, body := p.ask(query, "")
	var rows []usage.Row
	if err := json.Unmarshal([]byte(body), &rows); err != nil {
		p.t.Fatalf("%d: %s", status, body)
	}
	for _, r := range rows {
		if r.Published+r.Delivered > 0 {
			text += fmt.Sprintf("%s %s %s: %d %d; ", r.VHost, r.User, r.From.Format("15"), r.Published, r.Delivered)
		}
	}
	return text
}

// TestUsersPayForWhatPassesThroughQueues of any kind, and for what reaches none; hour by hour, also once an hour is over.
func TestUsersPayForWhatPassesThroughQueues(t *testing.T) {
	p := startPayer(t)
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "lasting", Durable: true})
	c.queue(1, protocol.QueueDeclare{Queue: "own", Exclusive: true})
	for _, q := range []string{"lasting", "own"} {
		c.bind(1, "amq.fanout", q)
	}
	publish := func(exchange, key string, count int) {
		t.Helper()
		for range count {
			c.publish(1, message{exchange: exchange, key: key, body: "12345"})
		}
	}
	publish("", "lasting", 3)
	publish("", "own", 4)
	publish("", "nobody", 5)
	wantAcked(t, c.confirms(1, 1, 12))
	for range 2 {
		c.get(1, "lasting", true)
		c.get(1, "own", true)
	}
	p.Account()
	eventually(t, "the node has handed over what it alone knows", func() bool { return p.bill("") == "/ guest 12: 12 4; " })

	p.now.Add(time.Hour.Milliseconds())
	publish("", "lasting", 1)
	wantAcked(t, c.confirms(1, 13, 1))
	p.Account() // what is over goes into the metadata
	if page := read(t, "http://"+p.Listeners()[2].Addr.String()+"/metrics"); sum(t, page, "warren_usage_published_total", "vhost=/", "user=guest") != 10 {
		t.Errorf("%v", page["warren_usage_published_total"]) // 3 were there when it was looked at first
	}
	const all = "/ guest 12: 12 4; / guest 13: 1 0; "
	if got := p.bill("group_by=vhost,user,hour"); got != all {
		t.Error(got)
	}
	p.now.Add(time.Hour.Milliseconds())
	p.Account() // nothing comes behind the hour: it ends all the same
	p.Account()
	if got := p.bill("group_by=vhost,user,hour"); got != all {
		t.Error(got)
	}
	for query, want := range map[string]string{
		"group_by=":                          "  12: 13 4; ",
		"group_by=user&from=2026-12-01T13":   " guest 13: 1 0; ",
		"group_by=vhost&to=2026-12-01T13:00": "/  12: 12 4; ",
		"to=2026-12-01":                      "",
	} {
		if strings.HasPrefix(query, "group_by=") && !strings.Contains(query, "from") {
			query += "&from=2026-12-01T12"
		}
		if got := p.bill(query); got != want {
			t.Errorf("%s: %q", query, got)
		}
	}
}

// TestTheBillAsATable, and with what cannot be counted in messages.
func TestTheBillAsATable(t *testing.T) {
	p := startPayer(t)
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	c.publish(1, message{key: "q", body: "12345"})
	wantAcked(t, c.confirms(1, 1, 1))
	status, body := p.ask("from=2026-12-01T12:00:00Z&to=1796133600", "text/csv")
	if want := "vhost,user,from,to,published,published_bytes,delivered,delivered_bytes,stored_byte_hours,connection_hours,requests\n" +
		"/,guest,2026-12-01T12:00:00Z,2026-12-01T14:00:00Z,1,"; status != http.StatusOK || !strings.HasPrefix(body, want) {
		t.Errorf("%d: %s", status, body)
	}
	for _, query := range []string{"from=yesterday", "to=x", "group_by=queue", "from=20261201", "to=1796133600000", "from=2026-12-02&to=2026-12-01", "vhost=v", "user=u"} {
		if status, body := p.ask(query, ""); status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", query, status, body)
		}
	}
}

// deafStore cannot be read.
type deafStore struct{ meta.Store }

func (deafStore) Load(context.Context, func(meta.Event)) ([]meta.KV, int64, error) {
	return nil, 0, meta.ErrUnavailable
}

// TestAStartWithoutMetadata fails, and says why.
func TestAStartWithoutMetadata(t *testing.T) {
	if _, err := broker.Start(t.Context(), broker.Config{Listen: "127.0.0.1:0", Meta: deafStore{meta.NewMemory(nil, 0)}}); !errors.Is(err, meta.ErrUnavailable) {
		t.Error(err)
	}
}

// TestHoursAreKeptForSomeTime.
func TestHoursAreKeptForSomeTime(t *testing.T) {
	store := meta.NewMemory(nil, 0)
	p := startPayer(t, func(c *broker.Config) { c.Usage.Keep, c.Meta, c.Groups = 2*time.Hour, store, 1 })
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	for i := range 5 {
		c.publish(1, message{key: "q", body: "12345"})
		wantAcked(t, c.confirms(1, uint64(i+1), 1))
		p.Account()
		p.now.Add(time.Hour.Milliseconds())
	}
	filed := 0
	pairs, _, err := store.Load(t.Context(), nil)
	for _, kv := range pairs {
		if strings.HasPrefix(kv.Key, "usage/") {
			filed++
		}
	}
	if err != nil || filed != 2 {
		t.Errorf("%d hours are kept, %v", filed, err)
	}
}

// TestMetricsForgetAccountsThatAreGone a day after their last use.
func TestMetricsForgetAccountsThatAreGone(t *testing.T) {
	p := startPayer(t)
	p.Account()
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	c.publish(1, message{key: "q"})
	wantAcked(t, c.confirms(1, 1, 1))
	shownAfter := func(d time.Duration) bool {
		p.now.Add(d.Milliseconds())
		p.Account()
		return len(read(t, "http://"+p.Listeners()[2].Addr.String()+"/metrics")["warren_usage_published_total"].GetMetric()) > 0
	}
	if !shownAfter(0) {
		t.Fatal("what was used is not shown")
	}
	if _, err := p.Editor().DeleteUser(context.Background(), "guest"); err != nil {
		t.Fatal(err)
	}
	if !shownAfter(time.Hour) {
		t.Error("the account has gone with its user, perhaps before anybody has read its last numbers")
	}
	eventually(t, "the account goes", func() bool { return !shownAfter(48 * time.Hour) })
}

// TestRequestsForAVHostThatIsNotThere open no account of its name.
func TestRequestsForAVHostThatIsNotThere(t *testing.T) {
	p := startPayer(t)
	for _, path := range []string{"vhosts/nowhere", "queues/nowhere", "queues/%2F"} {
		answer, err := http.Get("http://guest:guest@" + p.Listeners()[1].Addr.String() + "/api/" + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
	}
	p.Account()
	var bill string
	eventually(t, "the requests are counted", func() bool { _, bill = p.ask("", ""); return strings.Contains(bill, `"vhost":"/"`) })
	if strings.Contains(bill, "nowhere") {
		t.Error(bill)
	}
}

// renumbered is a store whose hours have revisions that it never reaches, as those of a store that it was copied from.
type renumbered struct{ meta.Store }

func (r renumbered) Load(ctx context.Context, watch func(meta.Event)) ([]meta.KV, int64, error) {
	return r.Store.Load(ctx, func(e meta.Event) {
		e.Changes = slices.Clone(e.Changes)
		for i := range e.Changes {
			if strings.HasPrefix(e.Changes[i].Key, "usage/") {
				e.Changes[i].Revision += 1_000_000
			}
		}
		watch(e)
	})
}

// TestTheBillWaitsForNoRevisionOfAnotherStore: groups name the revision that has their hours, and etcd counts anew.
func TestTheBillWaitsForNoRevisionOfAnotherStore(t *testing.T) {
	p := startPayer(t, func(c *broker.Config) { c.Meta = renumbered{meta.NewMemory(nil, 0)} })
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	for i := range uint64(3) {
		c.publish(1, message{key: "q"})
		wantAcked(t, c.confirms(1, i+1, 1))
		p.Account()
		p.now.Add(time.Hour.Milliseconds())
	}
	if got := p.bill("group_by=&from=2026-12-01T12"); got != "  12: 3 0; " {
		t.Error(got)
	}
}

// TestAClockThatIsAheadDropsNoHours when the hour before the jump is filed.
func TestAClockThatIsAheadDropsNoHours(t *testing.T) {
	p := startPayer(t, func(c *broker.Config) { c.Groups = 1 })
	p.Account()
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	for i := range 2 {
		c.publish(1, message{key: "q"})
		wantAcked(t, c.confirms(1, uint64(i+1), 1))
		p.Account()
		p.now.Store(noon.AddDate(10, 0, 0).UnixMilli())
	}
	p.Account()
	if got := p.bill("from=2026-12-01&to=2026-12-02"); !strings.HasSuffix(got, ": 1 0; ") {
		t.Errorf("the bill is %q", got)
	}
}

// TestNoEmptyBillBeforeTheUpgradeIsFinal: nothing is counted in format 2, and an empty list would say that nothing was used.
func TestNoEmptyBillBeforeTheUpgradeIsFinal(t *testing.T) {
	p := startPayer(t, func(c *broker.Config) { c.Upgrade, c.Encryption.Always = older{}, false })
	if status, body := p.ask("", ""); status != http.StatusBadRequest || !strings.Contains(body, "enable_feature_flag") {
		t.Errorf("%d: %s", status, body)
	}
}
