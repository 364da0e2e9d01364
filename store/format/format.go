// Package format owns the numbers by which different versions of Warren that run together agree on what they write.
//
// A format covers everything that another version could misread or compute differently: the content of a data directory; the commands,
// snapshots and behaviour of the queue machine; the messages between nodes. A directory is in one format (keys.FormatVersion). So is a
// cluster, and so is each group, whose members all switch to the next format at the same log entry. All of them stay in the previous
// version's format until the operator or a setting finalises the upgrade. Until then this version writes and computes as the previous one
// does, so a downgrade is possible.
//
// To change any of these things, add a format, describe it in Formats, and check which format is in force wherever the two differ. A
// release adds at most one format.
package format

import "fmt"

// Version is the number of a format.
type Version uint32

// The known formats. Version 1 predates the first release.
const (
	// V2 is what the first release writes.
	V2 Version = 2
	// V3 added:
	//   - queues that remember what they have refused, and flag whatever comes out of order
	//   - queues that deliver what several channels give back together before they enforce their length limit
	//   - streams that keep what their readers hold, whose size limit leaves out the open segment, and whose readers share the scanning
	//   - unused classic queues that outlive the broker's downtime
	//   - usage accounting for users
	//   - names for direct replies that include their vhost, and replies to the names in CC and BCC
	//   - jobs that move messages
	//   - dead letters that are neither mistaken for others nor forwarded twice
	//   - encrypted vhosts, whose queues do not expire while they are closed
	//   - exchanges that are kept although they are not durable
	//   - consumers for which their session acknowledges, from the start or later
	//   - acknowledgements, transient messages and ends of connections that are applied before they are on the disk
	//   - bindings that store their position in a consistent hash
	//   - stored patterns in the full syntax of PCRE
	//   - groups that know which metadata they are configured from
	//   - dead letters that are not routed by their CC header
	//   - letters whose numbers keep rising in a group's next era
	//   - eras that are numbered by the clock, begin with a copy in reserve, and flag the messages of earlier ones
	//   - nodes that expire each other's leases in etcd
	//   - timers that leave out a jump of the clock at the next start
	//   - priorities of policies with a fraction
	//   - bundles, in which a record travels to a node once for all its consumers there
	//   - long ledgers that snapshots have in pages, one confirm for a publish of several runs, and delays that catch up second by second
	//   - lanes that are packed sooner in a group with many queues
	//   - exchanges of the types x-federation-upstream and x-jms-topic
	//   - notices of alarms that say how much room a disk has for letters
	//   - runs that know among how many queues their bytes are shared
	//   - the value log, which holds the data of long entries
	V3 Version = 3
	// Newest is the highest format that this program knows.
	Newest = V3
)

// Description describes a format for operators.
type Description struct {
	Version Version
	Since   string // the first release that knows it
	What    string
}

// Formats describes the formats in order.
var Formats = []Description{
	{V2, "the first release", "what the first release writes"},
	{V3, "December 2026", "queues remember what they have refused, and say the same when they are asked again; what comes out of order is flagged; what readers of a stream hold outlives its retention; time without a broker does not count for unused classic queues; durable queues whose consumers end with their node stay; what users use can be counted; names for direct replies say their vhost; queues have jobs that move messages; no dead letter is taken for a copy of another, or passed on twice; vhosts can be encrypted; exchanges that are not durable outlive a restart; automatic acknowledgement loses nothing with a leader, or to a rate limit; consumers of a single broker do not wait for its disk; policies and permissions take all of PCRE's syntax; large messages are written once"},
}

// Needs names the first release that knows a format.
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
