package runs

import (
	"bytes"
	"encoding/binary"

	"github.com/warrenmq/warren/broker/ledger"
)

// packedChunks is consecutive chunks of a Ledger, at a few bytes each.
type packedChunks[N Note[N]] struct {
	runs block
	// numbers has two varints for each chunk: how many numbers lie between it and the one before, and the bits that are settled. Zeros at the end
	// are left out: a backlog that has come here at once has no others, and must take little more memory and disk than in its lane.
	numbers []byte
	notes   []repeatedNote[N]
}

// repeatedNote is the note of consecutive chunks.
type repeatedNote[N any] struct {
	note   N
	chunks int
}

// packChunks packs the chunks that each visits, pageRuns at a time, and hands every page to done with the number of its first chunk.
func packChunks[N Note[N]](each func(visit func(*Chunk[N])), done func(first uint64, page *packedChunks[N])) {
	var first, next uint64
	var notes []repeatedNote[N]
	var runs packer
	data, numbers := make([]byte, 0, packScratch/2), make([]byte, 0, 3*pageRuns)
	endPage := func() {
		done(first, &packedChunks[N]{runs: runs.finish(data), numbers: bytes.Clone(bytes.TrimRight(numbers, "\x00")), notes: notes})
		next, data, numbers, notes = 0, data[:0], numbers[:0], nil
	}
	each(func(c *Chunk[N]) {
		if runs.runs == 0 {
			first = c.First
		}
		data = runs.add(data, &c.Item.Run)
		numbers = binary.AppendUvarint(binary.AppendUvarint(numbers, c.First-next), c.Open^ledger.Mask(int(c.Item.Count)))
		next = c.First + uint64(c.Item.Count)
		if n := len(notes); n > 0 && notes[n-1].note.Like(c.Item.Note) {
			notes[n-1].chunks++
		} else {
			notes = append(notes, repeatedNote[N]{c.Item.Note, 1})
		}
		if runs.runs == pageRuns {
			endPage()
		}
	})
	if runs.runs > 0 {
		endPage()
	}
}

// each visits the chunks, which must not be changed, until visit returns false. It reports whether it got to the end.
func (p *packedChunks[N]) each(visit func(*Chunk[N]) bool) bool {
	runs, numbers := unpacker{data: p.runs.data}, unpacker{data: p.numbers}
	var c Chunk[N]
	for _, n := range p.notes {
		c.Item.Note = n.note
		for range n.chunks {
			c.First += uint64(c.Item.Count) + numbers.uvarintOrZero()
			runs.next(&c.Item.Run)
			c.Open = numbers.uvarintOrZero() ^ ledger.Mask(int(c.Item.Count))
			if !visit(&c) {
				return false
			}
		}
	}
	return true
}
