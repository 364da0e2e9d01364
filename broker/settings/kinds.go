package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/pattern"
)

// Kind is the type of a setting's values.
type Kind int

// The kinds of settings.
const (
	Text      Kind = iota // any text
	Number                // a whole number
	Ratio                 // a number from 0 to 1, or a percentage
	Boolean               // true or false; on, off, yes and no count as well
	Size                  // bytes: 1048576, 1MiB, 1MB
	Duration              // a time with its unit: 500ms, 30s, 1h30m
	Choice                // one of the setting's choices
	Level                 // of a log
	Address               // host:port, :port or port
	Addresses             // comma-separated addresses
	Networks              // comma-separated addresses or networks such as 10.0.0.0/8
	Pattern               // a regular expression
	Words                 // comma-separated words
	Span                  // a duration in RabbitMQ's syntax: 2w, 1d12h, 1h30m, 1s500ms
	Secure                // a URL that begins with https://
	Bytes                 // more than 0: 1000, 1KB (1024, as in RabbitMQ), 1MiB
)

var kindNames = [...]string{
	"text", "number", "ratio", "boolean", "size", "duration", "choice", "level", "address", "addresses", "networks", "pattern", "words", "span", "https URL", "bytes",
}

// String returns the kind's name as shown in the table of settings.
func (k Kind) String() string { return kindNames[k] }

// levels maps RabbitMQ's log levels to Warren's.
var levels = map[string]string{
	"debug": "debug", "info": "info", "notice": "info", "warning": "warn", "warn": "warn", "error": "error",
	"critical": "error", "alert": "error", "emergency": "error", "none": "disabled", "false": "disabled",
}

// LevelName returns Warren's name for a RabbitMQ log level, "" if name is not a level.
func LevelName(name string) string { return levels[name] }

// check returns an error if a value is invalid for the setting.
func (s *Setting) check(value string) (err error) {
	switch s.Kind {
	case Number:
		return s.checkNumber(value)
	case Ratio:
		f, err := ratio(value)
		if err == nil && s.Most > 0 && f > float64(s.Most) {
			return errors.New("is more than all there is; write a share of it like 0.6, or 60%")
		}
		return err
	case Boolean:
		_, err = boolean(value)
	case Size:
		_, err = sizeOf(value)
	case Duration:
		if d, err := time.ParseDuration(value); err != nil || d < 0 {
			return errors.New("is no time; write one like 500ms, 30s or 1h")
		}
	case Choice:
		if !slices.Contains(s.Choices, value) {
			return fmt.Errorf("is none of %s", strings.Join(s.Choices, ", "))
		}
	case Level:
		if levels[value] == "" {
			return errors.New("is no log level; there are debug, info, warning, error and none")
		}
	case Address:
		_, err = address(value)
	case Addresses:
		_, err = each(value, address)
	case Networks:
		_, err = each(value, network)
	case Pattern:
		if _, err := pattern.Compile(value); err != nil {
			return fmt.Errorf("is no regular expression: %w", err)
		}
	case Span:
		_, err = spanOf(value)
	case Secure:
		if u, err := url.Parse(value); err != nil || u.Scheme != "https" || u.Host == "" {
			return errors.New("is no URL that begins with https://")
		}
	case Bytes:
		n, err := bytesOf(value)
		return cmp.Or(err, s.checkBounds(int64(n)))
	case Text, Words:
	}
	return err
}

// whyIneffective returns the reason why a RabbitMQ value has no effect in Warren, "" if it has one.
func (s *Setting) whyIneffective(value string) string {
	switch {
	case s.Kind == Address && (strings.HasPrefix(value, "local:") || strings.HasPrefix(value, "unix:")):
		return "it listens on TCP only"
	case strings.HasSuffix(s.Name, ".versions.$n") && (value == "tlsv1.1" || value == "tlsv1" || value == "sslv3"):
		return "it is not safe"
	case s.Name == "password_hash" && strings.Contains(value, "_") && s.Means[value] == "": // some other Erlang module
		return "new passwords are hashed with argon2id, sha256 or sha512"
	case strings.HasSuffix(s.Name, ".hostname_verification") && value == "none":
		return "as in RabbitMQ, a server's certificate has to have its name all the same, or the one that sni says"
	}
	return ""
}

func (s *Setting) checkNumber(value string) error {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return errors.New("is no whole number")
	}
	return s.checkBounds(n)
}

func (s *Setting) checkBounds(n int64) error {
	switch {
	case n < s.Least:
		return fmt.Errorf("is too low, the least is %d", s.Least)
	case s.Most > 0 && n > s.Most:
		return fmt.Errorf("is too high, the most is %d", s.Most)
	}
	return nil
}

func boolean(value string) (bool, error) {
	switch strings.ToLower(value) {
	case "true", "on", "yes", "1":
		return true, nil
	case "false", "off", "no", "0":
		return false, nil
	}
	return false, errors.New("is neither true nor false")
}

func ratio(value string) (float64, error) {
	text, percent := strings.CutSuffix(value, "%")
	f, err := strconv.ParseFloat(text, 64)
	if percent {
		f /= 100
	}
	if err != nil || f < 0 || math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, errors.New("is no ratio; write one like 0.6")
	}
	return f, nil
}

// units are the suffixes of a size; those without an i are powers of ten, as in RabbitMQ.
var units = map[string]uint64{
	"": 1, "b": 1,
	"ki": 1 << 10, "kib": 1 << 10, "k": 1e3, "kb": 1e3, "mi": 1 << 20, "mib": 1 << 20, "m": 1e6, "mb": 1e6,
	"gi": 1 << 30, "gib": 1 << 30, "g": 1e9, "gb": 1e9, "ti": 1 << 40, "tib": 1 << 40, "t": 1e12, "tb": 1e12,
	"pi": 1 << 50, "pib": 1 << 50, "p": 1e15, "pb": 1e15,
}

func sizeOf(value string) (uint64, error) {
	suffix := strings.TrimLeft(value, "0123456789")
	n, err := strconv.ParseUint(strings.TrimSuffix(value, suffix), 10, 64)
	unit, known := units[strings.ToLower(strings.TrimSpace(suffix))]
	if err != nil || !known || n > math.MaxInt64/unit {
		return 0, errors.New("is no size; write one like 512MiB or 2GB")
	}
	return n * unit, nil
}

// bytesOf reads what RabbitMQ calls a bytesize: all its units are powers of two.
func bytesOf(value string) (uint64, error) {
	text := strings.ToLower(value)
	if head, ok := strings.CutSuffix(text, "b"); ok && !strings.HasSuffix(head, "i") {
		text = head // "1kb" is "1k"
	}
	if strings.Trim(text, "0123456789") != "" && !strings.HasSuffix(text, "i") && !strings.HasSuffix(text, "ib") {
		text += "i"
	}
	n, err := sizeOf(text)
	if err == nil && n == 0 {
		err = errors.New("must be more than 0")
	}
	return n, err
}

// spanUnits are the units of a span, with their durations.
var spanUnits = map[string]time.Duration{
	"f": 14 * 24 * time.Hour, "w": 7 * 24 * time.Hour, "d": 24 * time.Hour, "h": time.Hour, "m": time.Minute, "s": time.Second, "ms": time.Millisecond,
}

// spanPart is a number with its unit.
var spanPart = regexp.MustCompile(`^([0-9]+)(ms|[fwdhms])`)

// spanOf reads what RabbitMQ calls a duration.
func spanOf(value string) (span time.Duration, err error) {
	for rest := value; rest != "" || value == ""; {
		part := spanPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, errors.New("is no time; write one like 500ms, 30s, 1h30m or 2d")
		}
		n, err := strconv.ParseInt(part[1], 10, 64)
		unit := spanUnits[part[2]]
		if err != nil || n > int64((math.MaxInt64-span)/unit) {
			return 0, errors.New("is too long a time")
		}
		span += time.Duration(n) * unit
		rest = rest[len(part[0]):]
	}
	return span, nil
}

// address normalises a value to host:port. A port alone means all interfaces.
func address(value string) (string, error) {
	if _, err := strconv.Atoi(value); err == nil {
		value = ":" + value
	}
	if at := strings.LastIndexByte(value, ':'); at > 0 && !strings.HasPrefix(value, "[") { // ::1:5672, which RabbitMQ accepts
		if ip, err := netip.ParseAddr(value[:at]); err == nil && ip.Is6() {
			value = net.JoinHostPort(value[:at], value[at+1:])
		}
	}
	_, port, err := net.SplitHostPort(value)
	if err != nil {
		return "", errors.New("is no address; write one like 127.0.0.1:5672, :5672 or 5672")
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > math.MaxUint16 {
		return "", fmt.Errorf("has the port %q; ports are 0 to %d", port, math.MaxUint16)
	}
	return value, nil
}

func network(value string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(value); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	p, err := netip.ParsePrefix(value)
	if err != nil {
		return p, fmt.Errorf("has %q, which is neither an address nor a network", value)
	}
	return p, nil
}

// each parses the comma-separated words of a value.
func each[T any](value string, read func(string) (T, error)) (list []T, err error) {
	for word := range strings.SplitSeq(value, ",") {
		if word = strings.TrimSpace(word); word == "" {
			continue
		}
		one, err := read(word)
		if err != nil {
			return nil, err
		}
		list = append(list, one)
	}
	return list, nil
}
