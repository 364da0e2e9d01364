package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"strconv"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// overridable are the settings that an operator may change while the broker runs. A relative setting maps to its absolute counterpart.
var overridable = map[string]string{
	"vm_memory_high_watermark.absolute": "", "vm_memory_high_watermark.relative": "vm_memory_high_watermark.absolute",
	"disk_free_limit.absolute": "", "disk_free_limit.relative": "disk_free_limit.absolute",
}

// override changes settings until the broker stops; an empty value restores that of the start. The other settings are reloaded, as by
// SIGHUP. The new values are in force if it succeeds, and discarded if it fails.
func (s *server) override(ctx context.Context, wishes map[string]string) error {
	set := map[string]string{}
	for key, value := range wishes {
		absolute, known := overridable[key]
		if !known {
			return fmt.Errorf("%s cannot be changed while the broker runs", key)
		}
		if absolute != "" {
			bytes, err := shareOfMemory(s.settings(), key, value)
			if err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
			key, value = absolute, strconv.FormatUint(bytes, 10)
		}
		if key == "vm_memory_high_watermark.absolute" && settings.IsZeroSize(value) {
			value = "1" // as in shareOfMemory
		}
		if value == "" {
			value = s.typed[key]
		}
		set[key] = value
	}
	return s.inTurn(ctx, func() error {
		from := s.from
		from.Flags = map[string]string{}
		maps.Copy(from.Flags, s.from.Flags)
		for key, value := range set {
			if from.Flags[key] = value; value == "" {
				delete(from.Flags, key)
			}
		}
		return s.reload(from)
	})
}

// shareOfMemory returns ratio times the total memory, in bytes. 0 yields one byte: a limit that is always reached, rather than no limit.
func shareOfMemory(v *settings.Values, key, ratio string) (uint64, error) {
	r, err := strconv.ParseFloat(ratio, 64)
	if err != nil || r < 0 || math.IsNaN(r) || math.IsInf(r, 0) {
		return 0, fmt.Errorf("%q is not a share of the memory", ratio)
	}
	if most := settings.Find(key).Most; most > 0 && r > float64(most) {
		return 0, fmt.Errorf("%s is no fraction between 0.0 and 1.0", ratio)
	}
	total, err := configure.TotalMemory(v)
	if err != nil {
		return 0, err
	}
	return max(uint64(math.Round(r*float64(total))), 1), nil
}

func (o *operator) override(w http.ResponseWriter, r *http.Request) {
	var wishes map[string]string
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&wishes)
	if err == nil {
		err = o.server.override(r.Context(), wishes)
	}
	answer(w, err)
}
