//go:build !linux && !darwin && !windows

package limits

import "errors"

// ErrUnknown is returned for what cannot be measured on this system.
var ErrUnknown = errors.New("limits: not measured on this system")

// TotalMemory returns ErrUnknown on this system.
func TotalMemory() (uint64, error) { return 0, ErrUnknown }

// DiskSpace returns ErrUnknown on this system.
func DiskSpace(string) (free, total uint64, err error) { return 0, 0, ErrUnknown }
