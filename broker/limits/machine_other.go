//go:build !linux && !darwin && !windows

package limits

import "errors"

// ErrUnknown is returned for what cannot be measured on this system.
var ErrUnknown = errors.New("limits: not measured on this system")

// TotalMemory is not known here.
func TotalMemory() (uint64, error) { return 0, ErrUnknown }

// DiskSpace is not known here.
func DiskSpace(string) (free, total uint64, err error) { return 0, 0, ErrUnknown }
