package broker_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/oplog"
)

// streaming returns a client whose channel 1 is ready to read the stream s.
func streaming(t *testing.T, b *broker.Broker) *client {
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "s", Durable: true, Arguments: protocol.Table{{Key: "x-queue-type", Value: "stream"}}.Raw()})
	c.send(1, &protocol.BasicQos{PrefetchCount: 1000})
	expect[*protocol.BasicQosOk](c, 1)
	return c
}

// wantOffsets expects the messages that bodies makes, each at the offset that it names.
func (c *client) wantOffsets(from, to int64) {
	c.t.Helper()
	for want := from; want < to; want++ {
		expect[*protocol.BasicDeliver](c, 1)
		properties, body := c.content(1)
		headers, _ := properties.Headers()
		value, _ := headers.Lookup("x-stream-offset")
		if offset, _ := value.Int(); offset != want || string(body) != fmt.Sprint(want) {
			c.t.Fatalf("message %s comes at offset %d, want %d", body, offset, want)
		}
	}
}

var fromFirst = protocol.Field{Key: "x-stream-offset", Value: "first"}

// TestPacedMessagesKeepTheirOffsets, which begin anew in a stream that is declared again.
func TestPacedMessagesKeepTheirOffsets(t *testing.T) {
	b := start(t)
	wish := topology.PolicyWish{Pattern: "^s$", Definition: map[string]any{"max-deliver-rate": json.Number("1000")}}
	must[bool](t)(b.Editor().PutPolicy(t.Context(), "/", "p", false, wish))
	for range 2 {
		c := streaming(t, b)
		c.publish(1, bodies("s", 0, 600)...)
		c.consume(1, protocol.BasicConsume{Queue: "s", Arguments: protocol.Table{fromFirst}.Raw()})
		c.wantOffsets(0, 600)
		c.send(1, &protocol.QueueDelete{Queue: "s"})
		expect[*protocol.QueueDeleteOk](c, 1)
	}
}

// TestNewMessagesPassAFilterThatScans. The clock stands still, so the scan goes on only with the commands for its stream.
func TestNewMessagesPassAFilterThatScans(t *testing.T) {
	const old = 40_000
	b := start(t, func(c *broker.Config) { c.Clock = func() int64 { return 1_800_000_000_000 } })
	scanner, c := streaming(t, b), streaming(t, b)
	list := bodies("s", 0, old)
	for i := range list {
		list[i].properties = withHeaders(protocol.Field{Key: "x-stream-filter-value", Value: list[i].body})
	}
	scanner.publish(1, list...)
	scanner.consume(1, protocol.BasicConsume{Queue: "s", Arguments: protocol.Table{fromFirst, {Key: "x-stream-filter", Value: "rare"}}.Raw()})
	c.consume(1, protocol.BasicConsume{Queue: "s"})
	c.publish(1, bodies("s", old, old+1)...)
	c.wantOffsets(old, old+1)
}

// TestTheLogHasTheOffsetOfAMessageThatCannotBeDecoded: the operator goes on from there.
func TestTheLogHasTheOffsetOfAMessageThatCannotBeDecoded(t *testing.T) {
	spoil := &spoiler{Host: oplog.DirectHost{Clock: func() int64 { return 1_800_000_000_000 }}}
	var log lines
	c := streaming(t, start(t, encrypted, func(c *broker.Config) { c.Log, c.Logger = spoil, new(zerolog.New(&log)) }))
	c.publish(1, bodies("s", 0, 3)...)
	c.count(1, "s")
	spoil.spoils("s")
	c.publish(1, bodies("s", 3, 4)...)
	c.count(1, "s")
	c.consume(1, protocol.BasicConsume{Queue: "s", Arguments: protocol.Table{fromFirst}.Raw()})
	c.wantOffsets(0, 3)
	expect[*protocol.BasicCancel](c, 1)
	if !strings.Contains(log.String(), `"offset":3,`) {
		t.Error(log.String())
	}
}

// damagedDisk is logs that have nothing in memory, and cannot read the message with the body "damaged".
type damagedDisk struct{ oplog.Host }

func (d damagedDisk) Open(group uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	log, err := d.Host.Open(group, members, m)
	return damagedDiskLog{log}, err
}

type damagedDiskLog struct{ oplog.Log }

func (damagedDiskLog) Near(oplog.Span) ([]byte, bool) { return nil, false }

func (l damagedDiskLog) Read(s oplog.Span) ([]byte, error) {
	data, err := l.Log.Read(s)
	if strings.Contains(string(data), "damaged") {
		return nil, oplog.ErrDamaged
	}
	return data, err
}

// TestAPacedReaderGetsAllBeforeADamagedMessage and nothing after it: the operator goes on from the offset in the log.
func TestAPacedReaderGetsAllBeforeADamagedMessage(t *testing.T) {
	disk := damagedDisk{&oplog.DirectHost{Clock: func() int64 { return 1_800_000_000_000 }}}
	b := start(t, withoutKeys, func(c *broker.Config) { c.Log, c.Logger = disk, new(zerolog.Nop()) })
	wish := topology.PolicyWish{Pattern: "^s$", Definition: map[string]any{"max-deliver-rate": json.Number("1000")}}
	must[bool](t)(b.Editor().PutPolicy(t.Context(), "/", "p", false, wish))
	c := streaming(t, b)
	list := bodies("s", 0, 610)
	list[600].body = "damaged"
	c.publish(1, list...)
	c.count(1, "s")
	c.consume(1, protocol.BasicConsume{Queue: "s", Arguments: protocol.Table{fromFirst}.Raw()})
	c.wantOffsets(0, 600)
	expect[*protocol.BasicCancel](c, 1)
	c.consume(1, protocol.BasicConsume{Queue: "s", Arguments: protocol.Table{{Key: "x-stream-offset", Value: int64(601)}}.Raw()})
	c.wantOffsets(601, 610)
	c.count(1, "s")
}
