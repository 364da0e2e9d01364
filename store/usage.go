package store

import (
	"github.com/cockroachdb/pebble/v2"
	dto "github.com/prometheus/client_model/go"
)

// Usage holds the store's totals since it was opened. Sizes are in bytes.
type Usage struct {
	Syncs       uint64  // of the write-ahead log
	SyncSeconds float64 // total duration of these syncs
	LogBytes    uint64  // written to the write-ahead log and the value log
	Written     uint64  // in total: log, flushes and compactions
	DiskBytes   uint64  // current size of the directory
}

// Usage returns the store's totals. It takes a few microseconds.
func (s *Store) Usage() Usage {
	m := s.DB.Metrics()
	total := m.Total()
	u := Usage{
		LogBytes: m.WAL.BytesWritten, DiskBytes: diskBytes(m),
		Written: total.TableBytesFlushed + total.TableBytesCompacted + total.BlobBytesFlushed + total.BlobBytesCompacted, // includes the log
	}
	long := uint64(s.values.Appended())
	u.LogBytes, u.Written, u.DiskBytes = u.LogBytes+long, u.Written+long, u.DiskBytes+uint64(s.values.DiskBytes())
	var latency dto.Metric
	if h := m.LogWriter.FsyncLatency; h != nil && h.Write(&latency) == nil {
		u.Syncs, u.SyncSeconds = latency.GetHistogram().GetSampleCount(), latency.GetHistogram().GetSampleSum()/1e9
	}
	return u
}

// diskBytes corrects Pebble's sum. Its part BlobFiles.Local omits the files that existed at the start, and underflows when they are deleted.
func diskBytes(m *pebble.Metrics) uint64 {
	return m.DiskSpaceUsage() - m.BlobFiles.Local.LiveSize + m.BlobFiles.LiveSize
}
