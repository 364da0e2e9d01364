package limits

import (
	"math"
	"sync/atomic"
)

// Budgets are the shares of a node's memory for data in transit. docs/design/014-memory.md explains their sizes. The zero value is unbounded.
type Budgets struct {
	// Bodies are messages of several frames, from their first frame until a log has them.
	Bodies Budget
	// Logging is the bodies that were submitted to a log and are not yet applied.
	Logging Budget
	// Buffers are bytes that were read from clients.
	Buffers Pool
	// Deliveries are messages that wait for clients to read them.
	Deliveries Pool
	// Transactions are messages that wait for a commit.
	Transactions Pool
	// Requests are large request bodies of the HTTP API, and Answers the responses that it builds in memory.
	Requests, Answers Budget
	// Sockets is what the receive buffers of clients' connections have grown by, in the kernel.
	Sockets Pool

	unsent atomic.Int32
}

// budgetLeast is the smallest memory limit that is divided into budgets. A limit too small for any broker to run in is meant only to block publishers.
const budgetLeast = 64 << 20

// Each budget is the memory divided by its constant. A message exists in up to four copies at a time: as received, in its batch, in its
// entry, and in the write to disk.
const (
	bodiesPart       = 8
	buffersPart      = 32
	deliveriesPart   = 16
	transactionsPart = 8
	requestsPart     = 8
	answersPart      = 8
	messagePart      = 16
	socketsPart      = 8
	unsentPart       = 4096 // for each connection
)

// HashesPart is the divisor for the share of password hashes, which all brokers of a process have in common (auth.LimitHashes).
const HashesPart = 8

// loggingBytes is how many bytes of large messages are submitted to logs at a time. It bounds what other publishers may have to wait behind.
const loggingBytes = 24 << 20

// Resize divides this many bytes of memory among the budgets; 0: unbounded.
func (b *Budgets) Resize(memory uint64) {
	if memory < budgetLeast {
		memory = 0
	}
	b.Bodies.Resize(int64(memory / bodiesPart))
	b.Logging.Resize(loggingBytes)
	b.Buffers.Resize(int64(memory / buffersPart))
	b.Deliveries.Resize(int64(memory / deliveriesPart))
	b.Transactions.Resize(int64(memory / transactionsPart))
	b.Requests.Resize(int64(memory / requestsPart))
	b.Answers.Resize(int64(memory / answersPart))
	b.Sockets.Resize(int64(memory / socketsPart))
	b.unsent.Store(int32(part(memory, unsentPart)))
}

// Unsent returns how many bytes the kernel may hold for one client that does not read; 0: no limit.
func (b *Budgets) Unsent() int { return int(b.unsent.Load()) }

// The most memory that an idle channel and an idle connection use, and the divisors for the share of memory that all channels, and all
// connections from one address, may use.
const (
	channelBytes    = 2 << 10
	connectionBytes = 64 << 10
	channelsPart    = 4
	addressPart     = 4
)

// Channels returns the channel limit for this much memory; 0: no limit.
func Channels(memory uint64) int { return part(memory, channelsPart*channelBytes) }

// Connections returns the limit on connections from one address for this much memory; 0: no limit.
func Connections(memory uint64) int { return part(memory, addressPart*connectionBytes) }

func part(memory, of uint64) int {
	if memory < budgetLeast {
		return 0
	}
	return int(min(memory/of, math.MaxInt32))
}

// LargestMessage returns the maximum message size for this much memory, capped at most.
func LargestMessage(memory, most uint64) uint64 {
	if memory < budgetLeast {
		return most
	}
	return min(most, memory/messagePart)
}
