package protocol

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"
)

// Error is an AMQP exception, sent to the client as channel.close or connection.close.
type Error struct {
	// Code is one of the Code constants.
	Code uint16
	// Text is the explanation, without the name of the code. It may be empty.
	Text string
	// Method is the method that failed, for the class-id and method-id of the close. In this package's errors it is 0 where RabbitMQ reports no method.
	Method MethodID
}

// The reply codes (spec 1.2).
const (
	CodeReplySuccess       uint16 = 200
	CodeContentTooLarge    uint16 = 311
	CodeNoRoute            uint16 = 312
	CodeNoConsumers        uint16 = 313
	CodeConnectionForced   uint16 = 320
	CodeInvalidPath        uint16 = 402
	CodeAccessRefused      uint16 = 403
	CodeNotFound           uint16 = 404
	CodeResourceLocked     uint16 = 405
	CodePreconditionFailed uint16 = 406
	CodeFrameError         uint16 = 501
	CodeSyntaxError        uint16 = 502
	CodeCommandInvalid     uint16 = 503
	CodeChannelError       uint16 = 504
	CodeUnexpectedFrame    uint16 = 505
	CodeResourceError      uint16 = 506
	CodeNotAllowed         uint16 = 530
	CodeNotImplemented     uint16 = 540
	CodeInternalError      uint16 = 541
)

var codeNames = map[uint16]string{
	CodeReplySuccess:       "REPLY_SUCCESS",
	CodeContentTooLarge:    "CONTENT_TOO_LARGE",
	CodeNoRoute:            "NO_ROUTE",
	CodeNoConsumers:        "NO_CONSUMERS",
	CodeConnectionForced:   "CONNECTION_FORCED",
	CodeInvalidPath:        "INVALID_PATH",
	CodeAccessRefused:      "ACCESS_REFUSED",
	CodeNotFound:           "NOT_FOUND",
	CodeResourceLocked:     "RESOURCE_LOCKED",
	CodePreconditionFailed: "PRECONDITION_FAILED",
	CodeFrameError:         "FRAME_ERROR",
	CodeSyntaxError:        "SYNTAX_ERROR",
	CodeCommandInvalid:     "COMMAND_INVALID",
	CodeChannelError:       "CHANNEL_ERROR",
	CodeUnexpectedFrame:    "UNEXPECTED_FRAME",
	CodeResourceError:      "RESOURCE_ERROR",
	CodeNotAllowed:         "NOT_ALLOWED",
	CodeNotImplemented:     "NOT_IMPLEMENTED",
	CodeInternalError:      "INTERNAL_ERROR",
}

// ErrNotUTF8 matches, with errors.Is, the error for a method with a short string that is not UTF-8. All fields of the method have been
// decoded, but its tables may be invalid.
var ErrNotUTF8 = &Error{Code: CodeFrameError, Text: "Malformed UTF-8 in shortstr"}

// ErrUnknownMethod matches, with errors.Is, the error that [DecodeMethod] returns for an id that AMQP does not define. RabbitMQ drops the
// connection in this case; a close tells the client why.
var ErrUnknownMethod = &Error{Code: CodeCommandInvalid, Text: "unknown method"}

// Errorf returns an [Error] with the code and a formatted text.
func Errorf(code uint16, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// AccessRefused returns a 403 error: the user lacks permission.
func AccessRefused(format string, args ...any) *Error {
	return Errorf(CodeAccessRefused, format, args...)
}

// NotFound returns a 404 error: no such queue, exchange or consumer.
func NotFound(format string, args ...any) *Error {
	return Errorf(CodeNotFound, format, args...)
}

// ResourceLocked returns a 405 error: the resource belongs to another connection.
func ResourceLocked(format string, args ...any) *Error {
	return Errorf(CodeResourceLocked, format, args...)
}

// PreconditionFailed returns a 406 error: the arguments conflict with what exists.
func PreconditionFailed(format string, args ...any) *Error {
	return Errorf(CodePreconditionFailed, format, args...)
}

// Name returns the upper-case name of a reply code, or "UNKNOWN".
func Name(code uint16) string { return cmp.Or(codeNames[code], "UNKNOWN") }

// Error returns the code and the reply text.
func (e *Error) Error() string {
	return fmt.Sprintf("%d %s", e.Code, e.ReplyText())
}

// Is reports whether target has the same code and text. Method is ignored.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && t.Text == e.Text
}

// Hard reports whether the error closes the connection; a soft error closes only the channel (spec 4.8). On channel 0 every error closes
// the connection, which the caller must handle.
func (e *Error) Hard() bool {
	switch e.Code {
	case CodeContentTooLarge, CodeNoRoute, CodeNoConsumers,
		CodeAccessRefused, CodeNotFound, CodeResourceLocked, CodePreconditionFailed:
		return false
	}
	return true
}

// ReplyText returns the reply-text of the close: "NAME - text", or only the name if there is no text. A text too long for a shortstr is
// truncated and ends in "...". Invalid UTF-8, as in a quoted header value, is replaced by "?".
func (e *Error) ReplyText() string {
	text := Name(e.Code)
	if e.Text != "" {
		text += " - " + strings.ToValidUTF8(e.Text, "?")
	}
	if len(text) <= shortstrMax {
		return text
	}
	cut := shortstrMax - len("...")
	for !utf8.RuneStart(text[cut]) {
		cut--
	}
	return text[:cut] + "..."
}

// bug panics. It is for conditions that only a bug in the broker can cause.
func bug(format string, args ...any) {
	panic("protocol: " + fmt.Sprintf(format, args...)) //nolint:forbidigo // this is the package's function for bugs
}
