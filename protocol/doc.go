// Package protocol encodes and decodes AMQP 0-9-1 frames, methods, field tables and content properties, the way RabbitMQ reads and writes
// them. It starts no goroutines, does no I/O and does not depend on the broker. It never allocates based on a length that a peer has merely
// claimed. "Spec" in comments is the AMQP 0-9-1 specification of 2008.
//
// A publish is decoded like this:
//  1. [ParseFrame] parses one frame from the read buffer, or reports that more bytes are needed. The payload is borrowed from that buffer.
//  2. [SplitMethod] returns the [MethodID] and the arguments. For basic.publish a reused [BasicPublish] decodes them without allocating.
//     For methods off the hot path [DecodeMethod] does both steps.
//  3. [ParseContentHeader] reads the body size, and [ParseProperties] validates the property bytes once. [Properties] is only a view: the
//     received bytes are stored and delivered unchanged.
//  4. The payloads of the body frames make up the body.
//
// [DeliverPrefix.Append] encodes all frames of a delivery. [AppendMethodFrame] encodes any other method, and [AppendContent] any other
// content. Encoders append to the slice they are given.
//
// A borrowed value is valid as long as the bytes it was decoded from. These types are borrowed: []byte, [RawTable], [RawValue],
// [Properties], [Frame]. A string, a [Table] and a [PropertyList], except for its headers, are copies.
//
// Errors are of type [*Error] and can be sent to the client unchanged. Conditions that only a bug in the broker can cause, such as encoding
// a short string of 256 bytes, panic.
package protocol
