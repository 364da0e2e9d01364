package forward

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// TestALetterGetsNothingOfItsNeighbour: letters that differ in one respect are rewritten and routed as if each were the first.
func TestALetterGetsNothingOfItsNeighbour(t *testing.T) {
	var catalogs []*topology.Catalog
	for _, kind := range []string{"direct", "fanout", "x-random"} {
		catalogs = append(catalogs, withThreeQueuesBehind(t, kind).Catalog())
	}
	origin := func(name string) *queue.Origin {
		from := &queue.Origin{VHost: "/", Name: name}
		from.Config.DeadLetterExchange = "x"
		return from
	}
	died := protocol.Table{{Key: "x-death", Value: protocol.Array{(&death{queue: "b", reason: queue.ExpiredTTL}).entry("", false)}}}.Raw()
	copied := protocol.Table{{Key: "CC", Value: protocol.Array{"c"}}}.Raw()
	r, now := rand.New(rand.NewPCG(1, 2)), int64(0)
	c, from, l := catalogs[0], origin("a"), &fetched{Reason: queue.Rejected}
	m := &message.Message{Exchange: []byte("a"), RoutingKey: []byte("a")}
	var list protocol.PropertyList
	changes := []func(){
		func() { c = oneOf(r, catalogs...) },
		func() { from = origin(oneOf(r, "a", "source")) },
		func() { l.Reason = oneOf(r, queue.Rejected, queue.ExpiredTTL) },
		func() { now += 500 },
		func() { m.Exchange[0] ^= 3 }, // in place, as when a sealed letter is opened
		func() { m.RoutingKey[0] ^= 3 },
		func() { m.Hide(oneOf(r, nil, nil, []string{"c"})) },
		func() { m.Flags ^= oneOf[uint16](r, message.FlagCounts, message.FlagRekeyed) },
		func() {
			list.Present ^= oneOf(r, protocol.FlagHeaders, protocol.FlagExpiration, protocol.FlagMessageID)
		},
		func() { list.Headers = oneOf(r, died, copied) },
		func() { list.Expiration = oneOf(r, "", "1", "2") },
	}
	f := &Forwarder{env: &Env{Clock: func() int64 { return now }}}
	for l.Number = range uint64(5000) {
		oneOf(r, changes...)()
		m.Props = list.Append(m.Props[:0])
		props, route := f.rewrite(c, from, m, l)
		wantProps, wantRoute := (&Forwarder{env: f.env}).rewrite(c, from, m, l)
		if !bytes.Equal(props, wantProps) || !reflect.DeepEqual(route, wantRoute) {
			t.Fatalf("letter %d has\n%q %+v, and alone\n%q %+v", l.Number, props, route, wantProps, wantRoute)
		}
	}
}
