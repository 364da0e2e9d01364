package peers

// Nodes of the previous format use two forms of requests, whose kind follows from their content:
//
//	call      number, group; of a queue, 8 bytes: Counts; or 17 bytes: Release
//	question  number; 1 and a name: Waits; 2 and JSON: Relay; or JSON: API
//
// These forms are written and read as long as any such node is left.

const countsSize, releaseSize = 8, 17

// encodeLegacy encodes a request in the previous format.
func encodeLegacy(number uint64, r *Request) []byte {
	switch r.Kind {
	case Counts, Release:
		return AppendBytes(AppendNumbers([]byte{sayCall}, number, r.Group), r.Body)
	case Waits, Relay:
		return AppendBytes(AppendNumbers([]byte{sayQuestion}, number), append([]byte{byte(r.Kind)}, r.Body...))
	}
	return AppendBytes(AppendNumbers([]byte{sayQuestion}, number), r.Body)
}

// called handles a legacy call.
func (b *Brokers) called(from uint64, r *Reader) error {
	number, id, body := r.Number(), r.Number(), r.Bytes()
	if r.Bad || id == 0 {
		return ErrMessage
	}
	kind := Counts
	if len(body) == releaseSize {
		kind = Release
	} else if len(body) != countsSize {
		return ErrMessage
	}
	b.reply(from, number, Request{kind, id, body})
	return nil
}

// questioned handles a legacy question.
func (b *Brokers) questioned(from uint64, r *Reader) error {
	number, body := r.Number(), r.Bytes()
	if r.Bad {
		return ErrMessage
	}
	asked := Request{Kind: API, Body: body}
	if len(body) > 0 && (Kind(body[0]) == Waits || Kind(body[0]) == Relay) {
		asked = Request{Kind: Kind(body[0]), Body: body[1:]}
	}
	b.reply(from, number, asked)
	return nil
}
