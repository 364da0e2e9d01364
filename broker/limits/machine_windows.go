package limits

import (
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

// memoryStatus is Windows' MEMORYSTATUSEX.
type memoryStatus struct {
	length, _ uint32
	total     uint64
	_         [6]uint64
}

var globalMemoryStatus = windows.NewLazySystemDLL("kernel32.dll").NewProc("GlobalMemoryStatusEx")

// TotalMemory returns the memory of the machine, capped at the program's address space.
func TotalMemory() (uint64, error) {
	status := memoryStatus{length: uint32(unsafe.Sizeof(memoryStatus{}))}
	if ok, _, err := globalMemoryStatus.Call(uintptr(unsafe.Pointer(&status))); ok == 0 { //nolint:gosec // as the call wants it
		return 0, os.NewSyscallError(globalMemoryStatus.Name, err)
	}
	return min(status.total, math.MaxInt), nil
}

// DiskSpace returns the bytes available to the process on the disk that holds a directory, and the disk's size.
func DiskSpace(dir string) (free, total uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &total, nil)
	}
	return free, total, err
}
