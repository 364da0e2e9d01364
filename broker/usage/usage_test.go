package usage

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/meta"
)

var (
	ctx = context.Background()
	ann = queue.Account{VHost: "v", User: "ann"}
	bob = queue.Account{VHost: "v", User: "bob"}
)

func TestConnectionsPayForTheirTime(t *testing.T) {
	var tally Tally
	begin := time.Unix(1000, 0)
	at := func(seconds int) time.Time { return begin.Add(time.Duration(seconds) * time.Second) }
	tally.Connect(ann, 1, at(0))
	tally.Connect(ann, 1, at(10))
	tally.Connect(bob, 1, at(10))
	tally.Connect(bob, -1, at(11))
	tally.Add(ann, &queue.Usage{Requests: 2})
	if got := fmt.Sprint(tally.Take(at(20))); got != "[{{v ann} {0 0 0 0 0 30000 2}} {{v bob} {0 0 0 0 0 1000 0}}]" {
		t.Error(got)
	}
	tally.Connect(ann, -2, at(21))
	if got := fmt.Sprint(tally.Take(at(30))); got != "[{{v ann} {0 0 0 0 0 2000 0}}]" {
		t.Error(got)
	}
	if got := tally.Take(at(40)); len(got) != 0 || len(tally.accounts) != 0 {
		t.Errorf("%v, %d accounts", got, len(tally.accounts))
	}
}

// hourOf has as many accounts, each of which has published n messages.
func hourOf(hour int64, accounts int, n int64) *queue.HourUsage {
	h := &queue.HourUsage{Hour: hour}
	for i := range accounts {
		h.Accounts = append(h.Accounts, queue.AccountUsage{VHost: "v", User: fmt.Sprintf("u%05d", i), Published: n})
	}
	return h
}

// TestAnHourIsFiledOnce, whoever does it, and however far another has come with it.
func TestAnHourIsFiledOnce(t *testing.T) {
	store := meta.NewMemory(nil, 0)
	ledgers := [2]*Ledger{}
	for i := range ledgers {
		var err error
		if ledgers[i], err = OpenLedger(ctx, store); err != nil {
			t.Fatal(err)
		}
	}
	const many = partAccounts + 1
	h := hourOf(7, many, 1)
	if err := ledgers[0].write(ctx, keyOf(7, 3, 1), h.Accounts[partAccounts:]); err != nil { // and then its node was killed
		t.Fatal(err)
	}
	revision, err := ledgers[1].File(ctx, 3, h)
	if err != nil || revision != 2 {
		t.Fatal(revision, err)
	}
	again, err := ledgers[0].File(ctx, 3, hourOf(7, many, 5)) // by who does not know better
	if err != nil || again != revision {
		t.Error(again, err)
	}
	if _, err := ledgers[0].File(ctx, 4, hourOf(7, 1, 10)); err != nil {
		t.Fatal(err)
	}
	q := Query{From: beginOf(7), To: beginOf(8)}
	said := []GroupUsage{{Group: 4, Hours: []queue.HourUsage{*hourOf(7, 1, 10), *hourOf(8, 1, 1)}}} // it has not forgotten the hour yet
	rows, err := Sum(q, ledgers[1], said)
	if err != nil || len(rows) != 1 || rows[0].Published != many+10 {
		t.Errorf("%+v, %v", rows, err)
	}
	if err := ledgers[0].Drop(ctx, 3, 8); err != nil {
		t.Fatal(err)
	}
	if rows, err = Sum(q, ledgers[1], nil); err != nil || len(rows) != 1 || rows[0].Published != 10 {
		t.Errorf("%+v, %v", rows, err)
	}
	late, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	if err := ledgers[0].Wait(ctx, 4); err != nil {
		t.Error(err)
	}
	if ledgers[0].Wait(late, 5) == nil {
		t.Error("there is no revision 5")
	}
	ledgers[0].CaughtUp = func(func()) {}
	if ledgers[0].Wait(late, 5) == nil {
		t.Error("the store has not said that there is no more")
	}
}

// TestConnectionsOfANodeThatStoodStill do not count for that time, whether the node first notices their end or takes the tally.
func TestConnectionsOfANodeThatStoodStill(t *testing.T) {
	tally, begin := Tally{SpanMax: 15 * time.Second}, time.Unix(1000, 0)
	tally.Connect(ann, 1, begin)
	tally.Connect(bob, 1, begin)
	tally.Connect(bob, -1, begin.Add(time.Hour))
	if got := fmt.Sprint(tally.Take(begin.Add(time.Hour))); got != "[{{v ann} {0 0 0 0 0 15000 0}} {{v bob} {0 0 0 0 0 15000 0}}]" {
		t.Error(got)
	}
}

func TestTotalsKeepAccountsThatAreKnown(t *testing.T) {
	var totals Totals
	totals.Look(1, nil)
	totals.Look(1, []queue.HourUsage{{Hour: 100, Accounts: []queue.AccountUsage{{Account: ann}, {Account: bob}}}})
	for _, step := range []struct{ hour, want int64 }{{124, 2}, {125, 1}, {10_000, 1}} {
		totals.Prune(step.hour*queue.HourMs, func(a queue.Account) bool { return a == ann })
		if _, stays := totals.sums[ann]; !stays || int64(len(totals.sums)) != step.want {
			t.Errorf("in hour %d: %v", step.hour, totals.sums)
		}
	}
}

// TestConnectionsThatComeAndGoQuickly take no time from the account's others.
func TestConnectionsThatComeAndGoQuickly(t *testing.T) {
	var tally Tally
	now := time.Unix(1000, 0)
	tally.Connect(ann, 100, now)
	for range 1000 {
		for _, more := range []int64{1, -1} {
			tally.Connect(ann, more, now)
			now = now.Add(500 * time.Microsecond)
		}
	}
	if got := tally.Take(now); len(got) != 1 || got[0].ConnectionMs != 100_500 {
		t.Errorf("100 connections for a second, and one for half of it, count as %v", got)
	}
}
