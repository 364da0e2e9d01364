package perf

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/protocol"
)

// argumentFlags adds the flags that each stand for one argument of queues or consumers.
func (o *options) argumentFlags() {
	o.ofQueues, o.ofConsumers = amqp.Table{}, amqp.Table{}
	add := func(into amqp.Table, flag, argument string, parse func(string) (any, error), usage string) {
		o.flags.Func(flag, usage, func(text string) (err error) {
			if into[argument], err = parse(text); into[argument] == nil {
				delete(into, argument)
			}
			return err
		})
	}
	add(o.ofQueues, "max-length-bytes", "x-max-length-bytes", parseCapacity, "the `size` that queues are limited to, such as 20gb; 0: no limit; also -mlb")
	add(o.ofQueues, "stream-max-segment-size-bytes", "x-stream-max-segment-size-bytes", parseCapacity, "the `size` of a stream's segments; also -smssb")
	add(o.ofQueues, "max-age", "x-max-age", parseAge, "the `time` for which streams keep messages, such as PT10M30S or P5DT8H; also -ma")
	add(o.ofQueues, "leader-locator", "x-queue-leader-locator", parseLocator, "`where` queues are led: client-local or balanced; also -ll")
	add(o.ofConsumers, "stream-consumer-offset", "x-stream-offset", parseOffset, "`where` consumers begin in a stream: first, last, next, an offset or a time; also -sco")
}

var (
	capacityForm = regexp.MustCompile(`^(\d+)(?:([kmgt])b)?$`)
	ageForm      = regexp.MustCompile(`^P(?:(\d{1,9})D)?(?:T(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9})S)?)?$`)
)

// parseCapacity returns bytes, or nil for 0. Units are powers of 1,000.
func parseCapacity(text string) (bytes any, err error) {
	if part := capacityForm.FindStringSubmatch(strings.ToLower(text)); part != nil {
		unit := int64(math.Pow10(3 * strings.Index(" kmgt", part[2])))
		if n, err := strconv.ParseInt(part[1], 10, 64); err == nil && n <= math.MaxInt64/unit {
			if n > 0 {
				bytes = n * unit
			}
			return bytes, nil
		}
	}
	return nil, errors.New("it is a number of bytes, or one with kb, mb, gb or tb")
}

// parseAge converts a duration of ISO 8601 to the seconds of x-max-age.
func parseAge(text string) (any, error) {
	seconds := int64(0)
	if part := ageForm.FindStringSubmatch(strings.ToUpper(text)); part != nil {
		for i, unit := range []int64{24 * 60 * 60, 60 * 60, 60, 1} {
			n, _ := strconv.ParseInt(part[i+1], 10, 64) // an absent part is 0
			seconds += n * unit
		}
	}
	if seconds == 0 {
		return nil, errors.New("it is a second or more, written like PT10M30S or P5DT8H")
	}
	return strconv.FormatInt(seconds, 10) + "s", nil
}

func parseLocator(text string) (any, error) {
	if text != "client-local" && text != "balanced" {
		return nil, errors.New("there are client-local and balanced")
	}
	return text, nil
}

func parseOffset(text string) (any, error) {
	if word := strings.ToLower(text); slices.Contains([]string{"first", "last", "next"}, word) {
		return word, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return n, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return protocol.Timestamp(max(at.Unix(), 0)), nil
	}
	return nil, errors.New("it is first, last, next, an offset, or a time such as 2026-12-31T23:00:00Z")
}
