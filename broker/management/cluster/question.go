package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/sealing"
)

// ErrNoAnswer means that a node did not answer a question.
var ErrNoAnswer = errors.New("a node does not answer")

// Limits on questions between nodes.
const (
	NodeTime    = 3 * time.Second // timeout for an answer
	backoffTime = 5 * time.Second // how long a node is skipped after a timeout, so that no list waits for it twice
	answerMax   = 64 << 20        // maximum size of an answer, in bytes
	privateMax  = 512 << 20       // the same for a Private question: a message cannot be split, and grows with each encoding
)

// openMax is how many quick questions are open with one node at a time. Further ones wait here, because a node refuses more than 32 from all
// its peers together, and its numbers would then be missing.
const openMax = 4

// peers tracks the open questions, and the nodes that are temporarily skipped after a timeout. It is safe for concurrent use.
type peers struct {
	mu    sync.Mutex // guards what follows
	until map[uint64]time.Time
	open  map[uint64]chan struct{}
}

// turns returns the semaphore for the quick questions to a node.
func (p *peers) turns(node uint64) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		p.open = map[uint64]chan struct{}{}
	}
	if p.open[node] == nil {
		p.open[node] = make(chan struct{}, openMax)
	}
	return p.open[node]
}

func (p *peers) inBackoff(node uint64, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Before(p.until[node])
}

func (p *peers) startBackoff(node uint64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.until == nil {
		p.until = map[uint64]time.Time{}
	}
	p.until[node] = now.Add(backoffTime)
}

// Question is a remote call between nodes. Its argument (A) and result (R) are sent as JSON.
type Question[A, R any] struct {
	self   *Self
	name   string
	time   time.Duration // timeout for another node's answer
	answer func(context.Context, A) (R, error)
}

// answerer is the receiving side of a Question.
type answerer func(context.Context, json.RawMessage) ([]byte, error)

// NewQuestion registers a question and the function that answers it on this node. The name must be the same on all nodes. A time of 0 means NodeTime.
func NewQuestion[A, R any](s *Self, name string, time time.Duration, answer func(context.Context, A) (R, error)) *Question[A, R] {
	s.answerers[name] = func(ctx context.Context, raw json.RawMessage) ([]byte, error) {
		var args A
		if err := json.Unmarshal(raw, &args); err != nil {
			return nil, err
		}
		said, err := answer(ctx, args)
		if err != nil {
			return nil, err
		}
		return s.encodeAnswer(ctx, args, said)
	}
	return &Question[A, R]{s, name, cmp.Or(time, NodeTime), answer}
}

// envelope is the wire format of a question.
type envelope[A any] struct {
	Ask  string `json:"ask"`
	Args A      `json:"args"`
}

// Answer answers a question from another node's API. ok is false if it cannot be answered.
func (s *Self) Answer(ctx context.Context, asked []byte) (said []byte, ok bool) {
	var e envelope[json.RawMessage]
	if err := json.Unmarshal(asked, &e); err != nil {
		s.Logger.Error().Err(err).Msg("a question of another node cannot be read")
		return nil, false
	}
	f := s.answerers[e.Ask]
	if f == nil {
		s.Logger.Warn().Str("question", e.Ask).Msg("another node asks what this one does not know")
		return nil, false
	}
	var err error
	bug := logs.Catch(func() { said, err = f(ctx, e.Args) })
	if bug != nil {
		s.Logger.Error().Stringer("bug", bug).Str("question", e.Ask).Bytes("stack", bug.Stack).Msg("a question of another node was ended by a bug")
		return nil, false
	}
	if err != nil {
		s.Logger.Warn().Err(err).Str("question", e.Ask).Msg("a question of another node is not answered")
		return nil, false
	}
	return said, true
}

// Of asks one node. If it is another, an error means that it has not answered.
func (q *Question[A, R]) Of(ctx context.Context, node uint64, args A) (said R, err error) {
	s := q.self
	if node == s.Nodes.Self {
		return q.answer(ctx, args)
	}
	if q.time <= NodeTime { // a search or a command would hold up the others
		turns := s.peers.turns(node)
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
		case <-ctx.Done():
			return said, ErrNoAnswer
		}
	}
	if s.peers.inBackoff(node, time.Now()) { // after the wait, so that one timeout ends it for all
		return said, ErrNoAnswer
	}
	asked, err := json.Marshal(envelope[any]{q.name, args})
	if err != nil {
		return said, err
	}
	bounded, cancel := context.WithTimeout(ctx, q.time)
	defer cancel()
	data, err := s.Nodes.Ask(bounded, node, asked)
	if err != nil {
		if bounded.Err() != nil && ctx.Err() == nil { // a timeout, not a cancellation by the caller
			s.peers.startBackoff(node, time.Now())
		}
		s.Logger.Debug().Err(err).Uint64("node", node).Str("question", q.name).Msg("a node does not answer")
		return said, err
	}
	if data, err = s.openAnswer(ctx, args, data); err != nil {
		return said, err
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	return said, d.Decode(&said)
}

// Each asks several nodes concurrently, and returns the answers that arrive in time.
func (q *Question[A, R]) Each(ctx context.Context, asked map[uint64]A) map[uint64]R {
	all := make(map[uint64]R, len(asked))
	var mu sync.Mutex // guards all
	var asking TaskGroup
	for node, args := range asked {
		asking.Go(func() {
			said, err := q.Of(ctx, node, args)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all[node] = said
		})
	}
	asking.Wait()
	return all
}

// ask sends the same question to several nodes.
func (q *Question[A, R]) ask(ctx context.Context, nodes []uint64, args A) map[uint64]R {
	asked := map[uint64]A{}
	for _, node := range nodes {
		asked[node] = args
	}
	return q.Each(ctx, asked)
}

// All asks this node and all other live nodes.
func (q *Question[A, R]) All(ctx context.Context, args A) map[uint64]R {
	return q.ask(ctx, append(q.self.Others(), q.self.Nodes.Self), args)
}

// Others asks all other live nodes. The answers are ordered by node ID.
func (q *Question[A, R]) Others(ctx context.Context, args A) []R {
	said := q.ask(ctx, q.self.Others(), args)
	list := make([]R, 0, len(said))
	for _, node := range slices.Sorted(maps.Keys(said)) {
		list = append(list, said[node])
	}
	return list
}

// Everywhere asks this node, and then the others. It fails only if this node's answer fails.
func (q *Question[A, R]) Everywhere(ctx context.Context, args A) ([]R, error) {
	here, err := q.answer(ctx, args)
	if err != nil {
		return nil, err
	}
	return append([]R{here}, q.Others(ctx, args)...), nil
}

// Private is a question whose answer contains messages of a queue. For an encrypted vhost, the answer is sealed between nodes.
type Private interface{ OfQueue() uint64 }

// keysFor returns the keys that seal the answer to a question, or nil if it is sent unsealed.
func (s *Self) keysFor(ctx context.Context, args any) (*sealing.VHost, error) {
	p, is := args.(Private)
	if !is {
		return nil, nil
	}
	c := s.Editor.Catalog()
	q := c.QueueByID(p.OfQueue())
	if q == nil {
		return nil, api.ErrNotFound
	}
	return s.Keys.Of(ctx, c.VHost(q.VHost))
}

// encodeAnswer returns the bytes to send for an answer.
func (s *Self) encodeAnswer(ctx context.Context, args, said any) ([]byte, error) {
	value, err := s.sealAnswer(ctx, args, said)
	if err != nil {
		return nil, err
	}
	most := answerMax
	if _, is := args.(Private); is {
		most = privateMax
	}
	data, err := json.Marshal(value)
	if len(data) > most {
		return nil, fmt.Errorf("an answer of %d bytes is too long", len(data))
	}
	return data, err
}

// sealAnswer returns the value to send for an answer, sealed if necessary.
func (s *Self) sealAnswer(ctx context.Context, args, said any) (any, error) {
	keys, err := s.keysFor(ctx, args)
	if err != nil || keys == nil {
		return said, err
	}
	text, err := json.Marshal(said)
	return keys.Wrap(text), err
}

// openAnswer reverses sealAnswer.
func (s *Self) openAnswer(ctx context.Context, args any, sent []byte) ([]byte, error) {
	keys, err := s.keysFor(ctx, args)
	if err != nil || keys == nil {
		return sent, err
	}
	var sealed []byte
	if err := json.Unmarshal(sent, &sealed); err != nil {
		return nil, err
	}
	return keys.Unwrap(sealed)
}

// TaskGroup runs goroutines for one request. A panic in one of them is raised again in Wait, so it fails only the request.
type TaskGroup struct {
	running sync.WaitGroup
	bug     atomic.Pointer[logs.Bug]
}

// Go runs do in a new goroutine.
func (e *TaskGroup) Go(do func()) {
	e.running.Go(func() {
		if bug := logs.Catch(do); bug != nil {
			e.bug.Store(bug)
		}
	})
}

// Wait waits for all goroutines.
func (e *TaskGroup) Wait() {
	e.running.Wait()
	if bug := e.bug.Load(); bug != nil {
		bug.Again()
	}
}
