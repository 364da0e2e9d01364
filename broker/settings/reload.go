package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Difference returns what later changes: the values that a running broker can reload, and those that need a restart.
func (v *Values) Difference(later *Values) (reload, restart []Value) {
	before, changed := v.byKey(), later.byKey()
	for key, old := range before {
		if value, stays := changed[key]; !stays {
			old.Text, old.Where = later.fallback(old.Setting), "default"
			changed[key] = old
		} else if value.Text == old.Text {
			delete(changed, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(changed)) {
		if value := changed[key]; value.Setting.Reload {
			reload = append(reload, value)
		} else {
			restart = append(restart, value)
		}
	}
	return reload, restart
}

func (v *Values) byKey() map[string]Value {
	m := map[string]Value{}
	for _, value := range v.All() {
		m[value.Key] = value
	}
	return m
}

// Taking returns the values in force after a broker running with v reloads later. Settings that need a restart keep their value.
func (v *Values) Taking(later *Values) *Values {
	taken := *v
	taken.Files, taken.Warnings, taken.Idle, taken.filled = later.Files, later.Warnings, later.Idle, later.filled
	taken.set = maps.Clone(v.set)
	maps.DeleteFunc(taken.set, func(_ string, value Value) bool { return value.Setting.Reload })
	for key, value := range later.set {
		if value.Setting.Reload {
			taken.set[key] = value
		}
	}
	return &taken
}

// Overridden returns the same values, except for some that a command has set. Their keys must be in List.
func (v *Values) Overridden(texts map[string]string) (*Values, error) {
	with := *v
	with.set = maps.Clone(v.set)
	for key, text := range texts {
		s := Find(key)
		if err := s.check(text); err != nil {
			return nil, fmt.Errorf("%s: %q %w", key, text, err)
		}
		with.set[key] = Value{Key: key, Text: text, Where: "a command", Setting: s, from: fromFlag}
	}
	return &with, nil
}

// loginProtectionKeys are the prefixes of the reloadable settings that protect logins.
var loginProtectionKeys = []string{"loopback_users", "login_failures_", "password_hash"}

// Vanished rejects a reload that changes login protection while a file has become empty or is gone. A file looks like that briefly while a
// program rewrites it, and log rotation can trigger a reload at any time.
func (v *Values) Vanished(later *Values) error {
	file := slices.IndexFunc(v.filled, func(file string) bool { return !slices.Contains(later.filled, file) })
	if file < 0 {
		return nil
	}
	changed, _ := v.Difference(later)
	for _, value := range changed {
		if slices.ContainsFunc(loginProtectionKeys, func(guard string) bool { return strings.HasPrefix(value.Key, guard) }) {
			return fmt.Errorf("%s is empty or no longer read, and %s would change; if you mean that, reload once with only a comment in the file", v.filled[file], value.Key)
		}
	}
	return nil
}
