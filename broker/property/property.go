// Package property defines the names of message properties outside AMQP: in the HTTP API, in files and in the firehose.
package property

import (
	"iter"
	"reflect"

	"github.com/warrenmq/warren/protocol"
)

// Property is a message property, as tools show and accept it.
type Property struct {
	Name string
	Flag protocol.PropertyFlags
	In   func(*protocol.PropertyList) any // a pointer to its field: to a string, a uint8, a uint64 or a protocol.RawTable
}

// All are the properties in the order of AMQP.
var All = []Property{
	{"content_type", protocol.FlagContentType, func(l *protocol.PropertyList) any { return &l.ContentType }},
	{"content_encoding", protocol.FlagContentEncoding, func(l *protocol.PropertyList) any { return &l.ContentEncoding }},
	{"headers", protocol.FlagHeaders, func(l *protocol.PropertyList) any { return &l.Headers }},
	{"delivery_mode", protocol.FlagDeliveryMode, func(l *protocol.PropertyList) any { return &l.DeliveryMode }},
	{"priority", protocol.FlagPriority, func(l *protocol.PropertyList) any { return &l.Priority }},
	{"correlation_id", protocol.FlagCorrelationID, func(l *protocol.PropertyList) any { return &l.CorrelationID }},
	{"reply_to", protocol.FlagReplyTo, func(l *protocol.PropertyList) any { return &l.ReplyTo }},
	{"expiration", protocol.FlagExpiration, func(l *protocol.PropertyList) any { return &l.Expiration }},
	{"message_id", protocol.FlagMessageID, func(l *protocol.PropertyList) any { return &l.MessageID }},
	{"timestamp", protocol.FlagTimestamp, func(l *protocol.PropertyList) any { return &l.Timestamp }},
	{"type", protocol.FlagType, func(l *protocol.PropertyList) any { return &l.Type }},
	{"user_id", protocol.FlagUserID, func(l *protocol.PropertyList) any { return &l.UserID }},
	{"app_id", protocol.FlagAppID, func(l *protocol.PropertyList) any { return &l.AppID }},
	{"cluster_id", protocol.FlagClusterID, func(l *protocol.PropertyList) any { return &l.ClusterID }},
}

// Of returns the properties that a message has: their names, and the values of their fields.
func Of(p protocol.Properties) iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		list := p.Decode()
		for _, one := range All {
			if list.Present&one.Flag != 0 && !yield(one.Name, reflect.ValueOf(one.In(&list)).Elem().Interface()) {
				return
			}
		}
	}
}

// Given returns the flags of the properties that have a value.
func Given(l *protocol.PropertyList) (flags protocol.PropertyFlags) {
	for _, one := range All {
		if !reflect.ValueOf(one.In(l)).Elem().IsZero() {
			flags |= one.Flag
		}
	}
	return flags
}
