package limits

import "math"

// Budgets are the parts of a node's memory for what is on its way through it: docs/design/014-memory.md says why they are as large
// as they are. The zero value has no bounds.
type Budgets struct {
	// Bodies are messages of several frames, from their first frame until a log has them.
	Bodies Budget
	// Logging is those of them that a log has been given and has not applied.
	Logging Budget
	// Buffers are bytes that were read from clients.
	Buffers Pool
	// Deliveries are messages that wait for clients to read them.
	Deliveries Pool
	// Transactions are messages that wait for a commit.
	Transactions Pool
	// Requests are large bodies that the HTTP API is sent, Answers what it makes as a whole.
	Requests, Answers Budget
}

// budgetLeast is the least memory that is shared out: one in which no broker could live is meant for publishers alone.
const budgetLeast = 64 << 20

// What part of the memory each is. A message exists up to four times at a moment: as it came, in its batch, in its entry, and on
// its way to the disk.
const (
	bodiesPart       = 8
	buffersPart      = 32
	deliveriesPart   = 16
	transactionsPart = 8
	requestsPart     = 8
	answersPart      = 8
	messagePart      = 16
)

// loggingBytes is how many bytes of large messages logs are given at a time: what others who publish may have to wait for.
const loggingBytes = 24 << 20

// Resize shares out so many bytes of memory; 0: there are no bounds.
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
}

// What an idle channel and an idle connection take at most, and what part of the memory all channels may have, and all connections from
// one address.
const (
	channelBytes    = 2 << 10
	connectionBytes = 64 << 10
	channelsPart    = 4
	addressPart     = 4
)

// Channels is how many channels there may be where there is so much memory; 0: any number.
func Channels(memory uint64) int { return part(memory, channelsPart*channelBytes) }

// Connections is how many connections there may be from one address; 0: any number.
func Connections(memory uint64) int { return part(memory, addressPart*connectionBytes) }

func part(memory, of uint64) int {
	if memory < budgetLeast {
		return 0
	}
	return int(min(memory/of, math.MaxInt32))
}

// LargestMessage is how many bytes a message may have at most where there is so much memory, if it may have so many otherwise.
func LargestMessage(memory, most uint64) uint64 {
	if memory < budgetLeast {
		return most
	}
	return min(most, memory/messagePart)
}
