package settings

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/redact"
)

// origin is where a value comes from; higher ones win.
type origin int

const (
	fromDefault origin = iota
	fromFile
	fromVariable
	fromFlag
)

// Value is the configured value of a setting, or its default.
type Value struct {
	Key     string // as written: the setting's name with its placeholders filled in
	Text    string
	Where   string // such as rabbitmq.conf:12, WARREN_LISTEN, --listen; "default"
	Setting *Setting

	from   origin
	hidden bool // it was encrypted
}

// Shown returns the value for printing, with secrets masked.
func (v Value) Shown() string {
	if (v.Setting.Secret || v.hidden) && v.Text != "" {
		return Masked
	}
	return redact.URLs(v.Text)
}

// True returns the value of a Boolean.
func (v Value) True() bool {
	b, _ := boolean(v.Text) // it was checked
	return b
}

// Addresses returns the value as a list of one host:port, nil if it is not an address.
func (v Value) Addresses() []string {
	a, err := address(v.Text)
	if err != nil {
		return nil
	}
	return []string{a}
}

// Masked is shown in place of a secret.
const Masked = "***"

// Values holds the values of all settings. It is immutable once loaded.
type Values struct {
	// Files are the files that were read.
	Files []string
	// Warnings are the tolerable problems found while loading.
	Warnings []string
	// Idle are the RabbitMQ settings that have no effect here, each with its location.
	Idle []string

	filled   []string // configuration files that were not empty; a comment counts
	set      map[string]Value
	defaults map[string]string // override those in List
}

// value returns a setting's value. Asking for one that is not in List is a bug.
func (v *Values) value(key string) Value {
	if said, ok := v.set[key]; ok {
		return said
	}
	s := Find(key)
	if s == nil {
		bug("there is no setting %q", key)
	}
	return Value{Key: key, Text: v.fallback(s), Where: "default", Setting: s}
}

// fallback returns a setting's default.
func (v *Values) fallback(s *Setting) string {
	if text, ok := v.defaults[s.Name]; ok {
		return text
	}
	return s.Default
}

// WithDefaults returns the same values with further defaults, by the settings' names.
func (v *Values) WithDefaults(defaults map[string]string) *Values {
	with := *v
	with.defaults = map[string]string{}
	maps.Copy(with.defaults, v.defaults)
	maps.Copy(with.defaults, defaults)
	return &with
}

// Where returns the source of a setting's value, such as rabbitmq.conf:12.
func (v *Values) Where(key string) string { return v.value(key).Where }

// Said reports whether the setting was set explicitly.
func (v *Values) Said(key string) bool { _, ok := v.set[key]; return ok }

// Above reports whether key was set in a source that takes precedence over the source of other.
func (v *Values) Above(key, other string) bool {
	return v.Said(key) && v.value(key).from > v.value(other).from
}

// Text returns a setting's text.
func (v *Values) Text(key string) string { return v.value(key).Text }

// Number returns a Number, 0 where there is none.
func (v *Values) Number(key string) int64 {
	n, _ := strconv.ParseInt(v.Text(key), 10, 64) // it was checked; "" is 0
	return n
}

// Int returns a Number as an int, clamped to the maximum on 32-bit machines.
func (v *Values) Int(key string) int { return int(min(v.Number(key), math.MaxInt)) }

// timeMax caps a time that is given as a Number, so that small multiples of it do not overflow.
const timeMax = 50 * 365 * 24 * time.Hour

// Time returns a Number of units as a duration, fifty years at most.
func (v *Values) Time(key string, unit time.Duration) time.Duration {
	return time.Duration(min(v.Number(key), int64(timeMax/unit))) * unit
}

// Ratio returns a Ratio, 0 where there is none.
func (v *Values) Ratio(key string) float64 {
	f, _ := ratio(v.Text(key))
	return f
}

// Boolean returns a Boolean, false where there is none.
func (v *Values) Boolean(key string) bool { return v.value(key).True() }

// IsZeroSize reports whether text is a Size of no bytes.
func IsZeroSize(text string) bool {
	n, err := sizeOf(text)
	return err == nil && n == 0 && text != ""
}

// Size returns the bytes of a Size, 0 where there is none.
func (v *Values) Size(key string) uint64 {
	n, _ := sizeOf(v.Text(key))
	return n
}

// Bytes returns a setting of that kind, 0 where there is none.
func (v *Values) Bytes(key string) int64 { return v.value(key).Bytes() }

// Duration returns a Duration, 0 where there is none.
func (v *Values) Duration(key string) time.Duration {
	d, _ := time.ParseDuration(v.Text(key))
	return d
}

// Span is the number of milliseconds of a value of that kind.
func (v Value) Span() int64 {
	d, _ := spanOf(v.Text)
	return d.Milliseconds()
}

// Bytes is the number of bytes of a value of that kind.
func (v Value) Bytes() int64 {
	n, _ := bytesOf(v.Text)
	return int64(n)
}

// Level returns a Level by the logger's name for it, "" where there is none.
func (v *Values) Level(key string) string { return levels[v.Text(key)] }

// Address returns host:port, "" where there is none.
func (v *Values) Address(key string) string {
	a, _ := address(v.Text(key))
	return a
}

// Addresses returns host:port of each.
func (v *Values) Addresses(key string) []string {
	list, _ := each(v.Text(key), address) // it was checked
	return list
}

// Networks returns the networks of a setting.
func (v *Values) Networks(key string) []netip.Prefix {
	list, _ := each(v.Text(key), network)
	return list
}

// Each returns the values of a setting with a placeholder, such as listeners.tcp.$name, by the word that fills its first placeholder. words is sorted.
func (v *Values) Each(name string) (words []string, values map[string]Value) {
	values = map[string]Value{}
	at := slices.IndexFunc(strings.Split(name, "."), func(w string) bool { return strings.HasPrefix(w, "$") })
	if at < 0 {
		bug("%q has no word that stands for any", name)
	}
	for key, said := range v.set {
		if said.Setting.Name == name {
			word := Split(key)[at]
			words = append(words, word)
			values[word] = said
		}
	}
	slices.Sort(words)
	return words, values
}

// All returns every setting that has a configured or default value, in the order of List.
func (v *Values) All() (list []Value) {
	said := map[string][]Value{}
	for _, value := range v.set {
		said[value.Setting.Name] = append(said[value.Setting.Name], value)
	}
	for i := range List {
		s := &List[i]
		values := said[s.Name]
		slices.SortFunc(values, func(a, b Value) int { return strings.Compare(a.Key, b.Key) })
		list = append(list, values...)
		if len(values) == 0 && !s.Open() && v.fallback(s) != "" {
			list = append(list, v.value(s.Name))
		}
	}
	return list
}

// largestMessage is the most that max_message_size can be, as in RabbitMQ.
const largestMessage = 512 << 20

// checkConsistency makes the checks that a setting's Kind cannot, such as those between settings.
func (v *Values) checkConsistency() error {
	refuse := func(key, what string) error {
		return &ParseError{v.value(key).Where, key + ": " + what}
	}
	if v.Size("max_message_size") > largestMessage {
		return refuse("max_message_size", "is too high, the most is 536870912")
	}
	if v.Text("ssl_options.certfile") == "" && v.Text("ssl_options.keyfile") != "" {
		return refuse("ssl_options.keyfile", "a certificate and its private key go together")
	}
	if v.Said("default_user") && v.Text("default_user") == "" {
		return refuse("default_user", "is empty; without it the first user is guest")
	}
	if backend := v.Text("definitions.import_backend"); strings.HasPrefix(backend, "http") && v.Text("definitions.https.url") == "" {
		return refuse("definitions.import_backend", backend+" wants definitions.https.url, which says where the definitions are")
	}
	if names, allowed := v.Each("auth_mechanisms.$name"); len(names) == 1 && allowed[names[0]].Text == "ANONYMOUS" && v.Text("anonymous_login_user") == "none" {
		return refuse("auth_mechanisms."+names[0], "ANONYMOUS alone, with anonymous_login_user = none, lets nobody in")
	}
	if text := v.Text("consumer_timeout"); text != "undefined" && text != "infinity" {
		if n, err := strconv.ParseInt(text, 10, 64); err != nil || n < 0 {
			return refuse("consumer_timeout", fmt.Sprintf("%q is neither a number of milliseconds nor undefined", text))
		}
	}
	return nil
}

func bug(format string, values ...any) { panic("settings: " + fmt.Sprintf(format, values...)) }
