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

// override changes settings until the broker stops; nil restores the configured value. It reads no file: these are commands for an
// emergency, which a half-edited configuration or certificate must not hold up. If it fails, nothing has changed.
func (s *server) override(ctx context.Context, wishes map[string]*string) error {
	return s.inTurn(ctx, func() error {
		overrides := map[string]string{}
		maps.Copy(overrides, s.overrides)
		for key, value := range wishes {
			if err := s.noteOverride(overrides, key, value); err != nil {
				return err
			}
		}
		defer s.logTaken(s.settings())
		return s.apply(s.configured, overrides)
	})
}

// noteOverride enters a wish into overrides, as an absolute value.
func (s *server) noteOverride(overrides map[string]string, key string, wish *string) error {
	absolute, known := overridable[key]
	switch {
	case !known:
		return fmt.Errorf("%s cannot be changed while the broker runs", key)
	case wish == nil:
		delete(overrides, key)
	case *wish == "":
		return fmt.Errorf("%s: the value is empty", key)
	case absolute != "":
		bytes, err := shareOfMemory(s.settings(), key, *wish)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		overrides[absolute] = strconv.FormatUint(bytes, 10)
	case key == "vm_memory_high_watermark.absolute" && settings.IsZeroSize(*wish):
		overrides[key] = "1" // as in shareOfMemory
	default:
		overrides[key] = *wish
	}
	return nil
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
	var wishes map[string]*string
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&wishes)
	if err == nil {
		err = o.server.override(r.Context(), wishes)
	}
	answer(w, err)
}
