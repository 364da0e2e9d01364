package session

import (
	"context"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/protocol"
)

// Spans continue the trace in a message's traceparent header, if that trace is sampled. "receive", with a child "route", covers the
// publish; "deliver" marks the delivery; "settle" lasts from then until the message is acknowledged, rejected or requeued. A message
// without the header has no spans. Without a Tracer the cost is one comparison.

// spansMax bounds the open "settle" spans of a channel. Further deliveries get none.
const spansMax = 10_000

// headers adapts a message's headers as a carrier of trace context.
type headers struct{ protocol.RawTable }

// Get implements propagation.TextMapCarrier.
func (h headers) Get(key string) string {
	value, _ := h.Lookup(key)
	text, _ := value.Bytes()
	return string(text)
}

// Set implements propagation.TextMapCarrier. A message is never changed.
func (headers) Set(string, string) {}

// Keys implements propagation.TextMapCarrier.
func (headers) Keys() []string { return nil }

// traceOf extracts a message's trace context, and reports whether it is sampled.
func traceOf(m *message.Message) (context.Context, bool) {
	table, ok := protocol.Properties(m.Props).Headers()
	if !ok {
		return nil, false
	}
	ctx := propagation.TraceContext{}.Extract(context.Background(), headers{table})
	return ctx, trace.SpanContextFromContext(ctx).IsSampled()
}

// textAttribute returns an attribute with text of a client's. An export fails as a whole if any text in it is not UTF-8.
func textAttribute(key, text string) attribute.KeyValue {
	return attribute.String(key, validText(text))
}

func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// span begins a span of this connection.
func (s *Session) span(ctx context.Context, name string, at time.Time, more ...attribute.KeyValue) (context.Context, trace.Span) {
	return s.env.Tracer.Start(ctx, name, trace.WithTimestamp(at), trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(append(more,
		attribute.String("messaging.system", "rabbitmq"), textAttribute("messaging.rabbitmq.vhost", s.vhost),
	)...))
}

// described returns the span attributes of a message. In an encrypted vhost its properties are withheld from the trace collector.
func (s *Session) described(m *message.Message) []attribute.KeyValue {
	list := []attribute.KeyValue{
		textAttribute("messaging.rabbitmq.exchange", string(m.Exchange)), textAttribute("messaging.rabbitmq.destination.routing_key", string(m.RoutingKey)),
		attribute.Int("messaging.message.body.size", len(m.Body)),
	}
	if id, ok := protocol.Properties(m.Props).MessageID(); ok && s.keys == nil {
		list = append(list, textAttribute("messaging.message.id", string(id)))
	}
	return list
}

// spanPublished records the spans of a message that was just received, routed and submitted.
func (r *reader) spanPublished(route *routing.Route, m *message.Message, began, routed time.Time) {
	ctx, wanted := traceOf(m)
	if !wanted {
		return
	}
	ctx, span := r.span(ctx, "receive", began, r.described(m)...)
	var queues []string
	for _, name := range r.queueNames(route) {
		queues = append(queues, validText(name))
	}
	_, inner := r.span(ctx, "route", began, attribute.StringSlice("messaging.rabbitmq.queues", queues))
	inner.End(trace.WithTimestamp(routed))
	span.End()
}

// spanDelivered records the span of a delivery, and starts the span that ends when it is settled.
func (w *writer) spanDelivered(c *consumer, m *message.Message, tag uint64) {
	ctx, wanted := traceOf(m)
	if !wanted {
		return
	}
	ctx, span := w.span(ctx, "deliver", time.Now(), append(w.described(m), textAttribute("messaging.destination.name", c.name),
		textAttribute("messaging.consumer.id", c.tag))...)
	span.End()
	o := c.onChannel
	if c.noAck || len(o.spans) >= spansMax {
		return
	}
	if o.spans == nil {
		o.spans = map[uint64]trace.Span{}
	}
	_, o.spans[tag] = w.span(ctx, "settle", time.Now(), textAttribute("messaging.destination.name", c.name))
}

// spanSettled ends the spans of deliveries that the client has settled.
func (o *writerChannel) spanSettled(from, to uint64, method protocol.MethodID) {
	if len(o.spans) == 0 {
		return
	}
	outcome := attribute.String("messaging.rabbitmq.outcome", method.String())
	end := func(tag uint64, span trace.Span) {
		span.SetAttributes(outcome)
		span.End()
		delete(o.spans, tag)
	}
	if to-from < uint64(len(o.spans)) {
		for tag := from; tag <= to; tag++ {
			if span := o.spans[tag]; span != nil {
				end(tag, span)
			}
		}
		return
	}
	for tag, span := range o.spans {
		if tag >= from && tag <= to {
			end(tag, span)
		}
	}
}
