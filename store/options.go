package store

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable/block"
)

const (
	defaultCache    = 16 << 20
	defaultMemTable = 32 << 20
	// separateFrom is the size from which values go to blob files, so that compactions move keys, not messages.
	separateFrom = 256
	// blobDepth is how many overlapping blob files a table may refer to before Pebble copies the values to restore locality. Entries are
	// read one at a time, so the copying would gain nothing.
	blobDepth = 10000
	// compactions is the maximum number of concurrent compactions.
	compactions = 2
	// formatVersion is Pebble's own format, which newer versions of Pebble keep writing. Raising it is irreversible: no older Warren could
	// open the directory.
	formatVersion = pebble.FormatValueSeparation
	// fileBytes is the size of the files that a memtable is flushed to. The more files there are, the longer their removal takes.
	fileBytes = 16 << 20
	// manifestPart is the part of a memtable's size at which a new manifest begins. A start holds every table that the manifest has ever
	// named in memory, which takes ten times the manifest's size.
	manifestPart = 16
	// shardFiles is the least size of a shard of the cache of open files. Pebble would make a shard for each core, however small.
	shardFiles = 100
	// defaultFiles is the default of Options.Files.
	defaultFiles = 1000
)

// compression compresses blocks that shrink. Sampling detects those that do not, such as encrypted or already compressed data, so they cost
// almost nothing. The profile keeps Pebble's name "Fastest": a database whose options file has another name cannot be opened.
var compression = func() pebble.DBCompressionSettings {
	p := *block.FastestCompression
	p.OtherBlocks = block.NoCompression.OtherBlocks
	p.AdaptiveReductionCutoffPercent = p.MinReductionPercent
	return pebble.UniformDBCompressionSettings(&p)
}()

// pebbleOptions are Pebble's options for a log of large values that are written once, read soon, and dropped in ranges.
// docs/design/004-store-options.md has the measurements behind them.
func pebbleOptions(o *Options, d *disk, lock *pebble.Lock, cache *pebble.Cache) *pebble.Options {
	r := &dedupLog{log: o.Log}
	heard := damageReporter(r, o.Stuck)
	d.blobs.onDamage = heard
	d.retries = retries{patience: o.Patience, stop: o.Stop, say: r.say, failure: d.failure}
	p := &pebble.Options{
		FS:                          d,
		Lock:                        lock,
		ReadOnly:                    o.ReadOnly,
		ErrorIfNotExists:            o.ReadOnly,
		DisableConsistencyCheck:     o.Salvage,
		Cache:                       cache,
		FormatMajorVersion:          formatVersion,
		MemTableSize:                o.MemTableBytes,
		MemTableStopWritesThreshold: 4,
		L0StopWritesThreshold:       math.MaxInt32, // see pace.go
		WALBytesPerSync:             0,
		BytesPerSync:                1 << 20,
		MaxOpenFiles:                cmp.Or(o.Files, defaultFiles) - o.valueFiles(),
		FlushDelayDeleteRange:       cmp.Or(o.FlushDelay, 10*time.Second),
		TargetFileSizes:             [7]int64{fileBytes, 2 * fileBytes, 4 * fileBytes, 4 * fileBytes, 4 * fileBytes, 4 * fileBytes, 4 * fileBytes},
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, compactions },
		Logger:                      pebbleLogger{r, d.failure},
		EventListener:               listener(heard, d.failure, &d.bad),
	}
	d.rewrites.room = reserveFor(p.MemTableSize)
	p.MaxManifestFileSize = int64(p.MemTableSize / manifestPart)
	p.Experimental.FileCacheShards = max(1, p.MaxOpenFiles/shardFiles)
	p.Local.ReadaheadConfig = objstorageprovider.NewReadaheadConfig()
	p.Local.ReadaheadConfig.Set(objstorageprovider.NoReadahead, objstorageprovider.NoReadahead) // see readahead.go
	d.listen(p.EventListener, r.say)
	p.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return compression })
	p.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{
			Enabled: true, MinimumSize: separateFrom, MaxBlobReferenceDepth: blobDepth, RewriteMinimumAge: time.Second,
			TargetGarbageRatio: d.garbageRatio(),
		}
	}
	return p
}

// damageReporter returns the function that logs damage and passes it to stuck.
func damageReporter(r *dedupLog, stuck func(error)) func(error) {
	return func(err error) {
		r.say("%v", err)
		if stuck != nil {
			stuck(err)
		}
	}
}

// listener handles Pebble's background errors. Damage does not end the process, so intact data is still served. Every other error does.
func listener(damaged func(error), f *failure, bad *badBlocks) *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			switch err = Explain(err); {
			case errors.Is(err, pebble.ErrCancelledCompaction), errors.Is(err, pebble.ErrClosed):
			case errors.Is(err, ErrDamaged):
				damaged(err)
			default:
				f.happened(fmt.Errorf("maintaining the data directory failed: %w", err))
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			err := fmt.Errorf("%w: file %s: %s", ErrDamaged, info.Path, oneLine(info.Details))
			bad.note(info.Path, err)
			damaged(err)
		},
	}
}

// pebbleLogger is Pebble's logger: errors are passed on, info messages are dropped, and fatal errors end the process.
type pebbleLogger struct {
	reports *dedupLog
	failure *failure
}

func (pebbleLogger) Infof(string, ...any) {}

func (c pebbleLogger) Errorf(format string, args ...any) { c.reports.say(format, args...) }

// Fatalf does not return: Pebble relies on that.
func (c pebbleLogger) Fatalf(format string, args ...any) {
	c.failure.happened(fmt.Errorf("the data directory can no longer be used: "+format, args...))
	select {}
}

// valueFiles is the value log's share of the open files. Delayed messages are read from all its files in turn, and opening one costs more
// than the read.
func (o *Options) valueFiles() int { return cmp.Or(o.Files, defaultFiles) / 4 }
