// Package format owns the numbers by which versions of Warren that work side by side agree on what they write.
//
// A format stands for everything that another version could misread, or compute in another way: what lies in a data directory,
// the commands, snapshots and behaviour of the queue machine, what nodes say to each other. A directory is in one format
// (keys.FormatVersion), and so is a cluster, and so is each group, whose members go to the next at the same entry of their log.
// All of them stay in the format of the version before until the upgrade is finalised: by the operator, or by a setting. Until
// then this version writes and computes as that one does, and the way back is open.
//
// Whoever changes such a thing adds a format, describes it in Formats, and asks which is in force where the two differ. There is at
// most one new format in a release.
package format

import "fmt"

// Version is the number of a format.
type Version uint32

// The formats there are. Version 1 was before the first release.
const (
	// V2 is what the first release writes.
	V2 Version = 2
	// V3 came with queues that remember what they have refused, and flag whatever comes out of order; streams that keep what their readers
	// hold; unused classic queues that outlive the time without a broker; the counting of what users use; names for direct replies that say
	// their vhost; jobs that move messages; dead letters that are not taken for others, nor passed on twice; encrypted vhosts, whose queues do not expire while they are closed; exchanges that are kept
	// though they are not durable; consumers for which their session acknowledges, from the start or later; acknowledgements that are applied ahead of the disk;
	// bindings that say their place in a consistent hash; stored patterns in all of PCRE's syntax; groups that know by which metadata they are configured;
	// dead letters whose header CC routes no more; letters whose numbers rise also in a group that begins anew.
	V3 Version = 3
	// Newest is the highest that this program knows.
	Newest = V3
)

// Description says what a format is about, for operators.
type Description struct {
	Version Version
	Since   string // the first release that knows it
	What    string
}

// Formats describes the formats in order.
var Formats = []Description{
	{V2, "the first release", "what the first release writes"},
	{V3, "December 2026", "queues remember what they have refused, and say the same when they are asked again; what comes out of order is flagged; what readers of a stream hold outlives its retention; time without a broker does not count for unused classic queues; durable queues whose consumers end with their node stay; what users use can be counted; names for direct replies say their vhost; queues have jobs that move messages; no dead letter is taken for a copy of another, or passed on twice; vhosts can be encrypted; exchanges that are not durable outlive a restart; automatic acknowledgement loses nothing with a leader, or to a rate limit; consumers of a single broker do not wait for its disk; policies and permissions take all of PCRE's syntax"},
}

// Needs says which release knows a format.
func Needs(v Version) string {
	for _, d := range Formats {
		if d.Version == v {
			return fmt.Sprintf("Warren of %s or later", d.Since)
		}
	}
	return fmt.Sprintf("a newer Warren, which knows format %d", v)
}

// Flag is the format's name among the feature flags.
func (v Version) Flag() string { return fmt.Sprintf("warren_format_%d", v) }
