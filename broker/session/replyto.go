package session

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Replies holds a node's channels that wait for direct replies, by their generated names. A name has 128 random bits, so it cannot be guessed.
type Replies struct {
	// Send sends a reply to the nodes that its names belong to, and reports whether it was sent to any. nil: there is no other node.
	Send func(nodes []uint64, names []string, key, props, body []byte) bool
	// Ask asks the node that a name belongs to whether a consumer waits on that name, and blocks for the answer. nil: there is no other node.
	Ask func(node uint64, name []byte) bool
	// Old reports whether some nodes may only understand names without a vhost, and replies to one name. nil: there is no other node.
	Old  func() bool
	node uint64

	mu   sync.RWMutex
	list map[string]replyChannel
}

// replyChannel is where a direct reply goes.
type replyChannel struct {
	session *Session
	channel *channel
	deaf    bool // its consumer was cancelled: replies are dropped
}

// NewReplies returns an empty Replies for a node.
func NewReplies(node uint64) *Replies { return &Replies{node: node, list: map[string]replyChannel{}} }

func (p *Replies) old() bool { return p.Old != nil && p.Old() }

// newName generates a name that encodes its node and vhost. It ends in "==", as RabbitMQ's names do, because some clients check for that.
func (p *Replies) newName(vhost string) string {
	if p.old() {
		return topology.RandomName(replyPrefix) + "." + strconv.FormatUint(p.node, 10)
	}
	var home [16]byte
	binary.BigEndian.PutUint64(home[:], p.node)
	binary.BigEndian.PutUint64(home[8:], vhostMark(vhost))
	return topology.RandomName(replyPrefix) + "." + base64.URLEncoding.EncodeToString(home[:])
}

// vhostMark returns the hash that identifies a vhost in names.
func vhostMark(vhost string) uint64 {
	sum := sha256.Sum256([]byte(vhost))
	return binary.BigEndian.Uint64(sum[:])
}

// replyNode returns the node that a name belongs to. ok is false if the name is not a direct reply name, or belongs to another vhost.
func replyNode(vhost string, name []byte) (node uint64, ok bool) {
	if !bytes.HasPrefix(name, []byte(replyPrefix)) {
		return 0, false
	}
	last := name[bytes.LastIndexByte(name, '.')+1:]
	if len(last) != 24 { // possibly the old form
		node, err := strconv.ParseUint(string(last), 10, 64)
		return node, err == nil
	}
	var home [18]byte // three bytes for four characters
	n, err := base64.URLEncoding.Decode(home[:], last)
	if err != nil || n != 16 || binary.BigEndian.Uint64(home[8:]) != vhostMark(vhost) {
		return 0, false
	}
	return binary.BigEndian.Uint64(home[:]), true
}

func (p *Replies) add(name string, to replyChannel) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list[name] = to
}

func (p *Replies) remove(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.list, name)
}

func (p *Replies) find(name []byte) (replyChannel, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	to, ok := p.list[string(name)]
	return to, ok
}

// findIn is find restricted to one vhost, since a name in the old form does not encode its vhost.
func (p *Replies) findIn(vhost string, name []byte) (replyChannel, bool) {
	to, ok := p.find(name)
	return to, ok && to.session.vhost == vhost
}

// replyPrefix begins the names of channels that wait for direct replies.
const replyPrefix = topology.DirectReplyTo + "."

// isReplyName reports whether a queue name is the direct reply-to pseudo-queue or a name generated for it.
func isReplyName(name string) bool { return strings.HasPrefix(name, topology.DirectReplyTo) }

// Waits reports whether a name belongs to a channel of this node that waits for direct replies.
func (p *Replies) Waits(name []byte) bool {
	to, live := p.find(name)
	return live && !to.deaf
}

// repliesTo reports whether a queue name belongs to a channel that waits for direct replies. For a channel on another node it asks that node.
func (r *reader) repliesTo(name string) bool {
	p := r.env.Replies
	node, ok := replyNode(r.vhost, []byte(name))
	switch {
	case !ok:
		return false
	case node != p.node && p.Ask != nil:
		return p.Ask(node, []byte(name))
	}
	to, live := p.findIn(r.vhost, []byte(name))
	return live && !to.deaf
}

// rewriteReplyTo replaces the name of the direct reply-to pseudo-queue with the channel's generated name.
func (r *reader) rewriteReplyTo(c *channel, m *message.Message, to []byte) *protocol.Error {
	if string(to) != topology.DirectReplyTo {
		return nil
	}
	if !c.replies {
		return protocol.PreconditionFailed("fast reply consumer does not exist")
	}
	m.Props = protocol.AppendWithShortstr(nil, protocol.Properties(m.Props), protocol.FlagReplyTo, []byte(c.replyName))
	return nil
}

// consumeReplies makes the channel wait for direct replies.
func (r *reader) consumeReplies(c *channel, m *protocol.BasicConsume) {
	switch {
	case !m.NoAck:
		r.refuseConsumer(c, m, protocol.PreconditionFailed("reply consumer cannot acknowledge"))
		return
	case c.replies:
		r.refuseConsumer(c, m, protocol.PreconditionFailed("reply consumer already set"))
		return
	}
	c.replies = true
	if c.replyName == "" {
		c.replyName = r.env.Replies.newName(r.vhost)
	}
	r.env.Replies.add(c.replyName, replyChannel{session: r.Session, channel: c})
	tag, noWait := m.ConsumerTag, m.NoWait
	if tag == "" {
		tag = topology.RandomName("amq.ctag-")
	}
	c.replyTag = tag
	if !noWait { // no request goes out before consume-ok, which its reply could overtake
		r.park(c)
	}
	r.order(func(w *writer) {
		o := w.open(c)
		if o == nil {
			return
		}
		if o.consumers[tag] != nil {
			w.refuseMethod(o, reusedTag(tag), protocol.BasicConsumeID)
			return
		}
		if noWait {
			o.reply = tag
			return
		}
		answer := newSlot(c.number)
		answer.then = func(w *writer) {
			o.reply = tag
			w.resume(c)
		}
		w.promiseAnswer(o, answer)
		w.fulfil(answer, &protocol.BasicConsumeOk{ConsumerTag: tag})
	})
}

// cancelReplies cancels the direct reply consumer if m has its tag, and reports whether it did.
func (r *reader) cancelReplies(c *channel, m *protocol.BasicCancel) bool {
	if !c.replies || m.ConsumerTag != c.replyTag {
		return false
	}
	c.replies = false
	r.env.Replies.add(c.replyName, replyChannel{session: r.Session, channel: c, deaf: true})
	r.order(func(w *writer) {
		if o := w.channel(c.number); o != nil {
			o.reply = ""
		}
		if !m.NoWait {
			w.reply(c.number, &protocol.BasicCancelOk{ConsumerTag: m.ConsumerTag})
		}
	})
	return true
}

// declareReplies answers the declaration of a direct reply-to name, which succeeds if a consumer waits on that name.
func (r *reader) declareReplies(c *channel, m *protocol.QueueDeclare) {
	if m.Queue != topology.DirectReplyTo && !r.repliesTo(m.Queue) {
		r.fail(c, r.missing(m.Queue), m.ID())
		return
	}
	c.queue, c.named = m.Queue, true
	if !m.NoWait {
		r.reply(c, &protocol.QueueDeclareOk{Queue: m.Queue, ConsumerCount: 1})
	}
}

func (r *reader) forgetAllReplies() {
	for _, c := range r.channels {
		r.forgetReplies(c)
	}
}

// forgetReplies unregisters the channel's generated name.
func (r *reader) forgetReplies(c *channel) {
	if c.replyName != "" {
		r.env.Replies.remove(c.replyName)
	}
}
