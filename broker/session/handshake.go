package session

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/scratch"
)

// handshake runs the connection from the protocol header to connection.open-ok, under a single deadline.
func (r *reader) handshake() error {
	if err := r.conn.SetDeadline(time.Now().Add(r.env.HandshakeTimeout)); err != nil {
		return err
	}
	if err := r.protocolHeader(); err != nil {
		return err
	}
	steps := []func() error{r.start, r.tune, r.open}
	for _, step := range steps {
		if err := step(); err != nil {
			if refusal, is := errors.AsType[*protocol.Error](err); is {
				return r.refuseHandshake(refusal)
			}
			return err
		}
	}
	return r.conn.SetDeadline(time.Time{})
}

// refuseHandshake sends connection.close during the handshake, and waits for the client to read it.
func (r *reader) refuseHandshake(refusal *protocol.Error) error {
	r.logger.Warn().Uint16("code", refusal.Code).Str("reason", refusal.Text).Msg("connection refused")
	r.env.Registry.release(r.Session) // a user without access must not keep others out of a vhost
	r.write(closeFor(refusal))
	r.setCloseDeadline(lingerTime)
	if !r.awaitCloseOk() {
		r.linger()
	}
	return errOver
}

// handshakeBytes is the buffer size for one handshake method from the broker.
const handshakeBytes = 1 << 10

// write sends a method on channel 0 directly: the writer sends nothing until the connection is open.
func (r *reader) write(m protocol.Method) {
	out := scratch.Get(handshakeBytes)
	defer scratch.Put(out)
	if _, err := r.conn.Write(protocol.AppendMethodFrame(out[:0], 0, m)); err != nil {
		r.logger.Debug().Err(err).Msg("writing failed")
	}
}

func (r *reader) protocolHeader() error {
	for len(r.in.bytes()) < protocol.ProtocolHeaderSize {
		if err := r.in.fill(r.conn); err != nil {
			return err
		}
	}
	head := [protocol.ProtocolHeaderSize]byte(r.in.bytes())
	if _, refusal := protocol.ParseProtocolHeader(head); refusal != "" {
		r.logger.Warn().Bytes("header", head[:]).Msg("not an AMQP 0-9-1 client")
		_, _ = r.conn.Write([]byte(refusal)) // on error the peer still sees the close
		if half, ok := r.conn.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
			r.linger()
		}
		return errOver
	}
	if string(r.in.bytes()) == HealthCheck && r.env.Registry.Balancers.NoteCheck() {
		_, _ = r.conn.Write([]byte(NoMoreClients)) // on error the balancer asks again
		return errOver
	}
	r.in.skip(protocol.ProtocolHeaderSize)
	return nil
}

// next reads the next method on channel 0, skipping heartbeats.
func (r *reader) next() (protocol.Method, error) {
	for {
		f, n, err := protocol.ParseFrame(r.in.bytes(), r.frameMax)
		if err != nil {
			return nil, err
		}
		if n == 0 {
			if err := r.in.fill(r.conn); err != nil {
				return nil, err
			}
			continue
		}
		r.in.skip(n)
		if f.Type == protocol.FrameHeartbeat && f.Channel == 0 {
			continue
		}
		if f.Channel != 0 || f.Type != protocol.FrameMethod {
			return nil, protocol.UnexpectedFrame(f)
		}
		id, args := protocol.SplitMethod(f.Payload)
		m, err := protocol.NewMethod(id)
		if err == nil {
			err = r.tolerateNotUTF8(m.Decode(args))
		}
		return m, err
	}
}

// expect reads the only method that is valid in a state of the handshake.
func (r *reader) expect[M protocol.Method](state string) (M, error) {
	m, err := r.next()
	wanted, is := m.(M)
	if err == nil && !is {
		err = unexpected(state, m)
	}
	return wanted, err
}

// tolerateNotUTF8 returns a method's decoding error, but ignores invalid UTF-8 on local connections. Resources with such names were created
// over HTTP, and the broker must be able to delete them.
func (r *reader) tolerateNotUTF8(err error) error {
	if r.local && errors.Is(err, protocol.ErrNotUTF8) {
		return nil
	}
	return err
}

func (r *reader) start() error {
	r.write(&protocol.ConnectionStart{
		VersionMajor: 0, VersionMinor: 9, ServerProperties: protocol.AppendTable(make([]byte, 0, handshakeBytes/2), r.serverProperties()),
		Mechanisms: r.env.Authority.Mechanisms(r.secured() != nil), Locales: "en_US",
	})
	ok, err := r.expect[*protocol.ConnectionStartOk]("starting")
	if err != nil {
		return err
	}
	r.client = readClientProperties(ok.ClientProperties)
	r.mechanism = ok.Mechanism
	if r.local {
		var valid bool
		if r.principal, valid = r.env.Authority.Redeem(ok.Response); !valid {
			err = auth.ErrRefused
		}
	} else {
		r.principal, err = r.env.Authority.Login(ok.Mechanism, []byte(ok.Response), r.conn.RemoteAddr(), r.secured())
	}
	r.tellLogin(err)
	if err != nil {
		return r.refuseLogin(ok.Mechanism, err)
	}
	return nil
}

// refuseLogin reports a failed login to a client that supports authentication_failure_close. For other clients it closes the socket after a delay.
func (r *reader) refuseLogin(mechanism string, err error) error {
	r.logger.in(&r.env.Logins).Warn().Str("user", r.principal.Name()).Str("mechanism", mechanism).Err(err).Msg("login refused")
	switch {
	case errors.Is(err, auth.ErrMechanism):
		return protocol.Errorf(protocol.CodeCommandInvalid, "%s", err)
	case errors.Is(err, auth.ErrResponse):
		return protocol.Errorf(protocol.CodeSyntaxError, "%s", err)
	case r.client.authFailureClose:
		return protocol.AccessRefused("Login was refused using authentication mechanism %s. For details see the broker logfile.", mechanism)
	}
	r.pause(r.env.RefusalDelay)
	return errOver
}

// pause waits for d, or until the client closes its socket.
func (r *reader) pause(d time.Duration) {
	_ = r.conn.SetReadDeadline(time.Now().Add(d))
	var b [256]byte
	for {
		if _, err := r.conn.Read(b[:]); err != nil {
			return
		}
	}
}

func unexpected(state string, m protocol.Method) *protocol.Error {
	return &protocol.Error{
		Code: protocol.CodeChannelError, Text: "unexpected method in connection state " + state, Method: m.ID(),
	}
}

// capabilities are the server capabilities announced to every client.
var capabilities = func() (all protocol.Table) {
	for _, name := range []string{
		"publisher_confirms", "exchange_exchange_bindings", "basic.nack", "consumer_cancel_notify", "connection.blocked",
		"consumer_priorities", "authentication_failure_close", "per_consumer_qos", "direct_reply_to",
	} {
		all = append(all, protocol.Field{Key: name, Value: true})
	}
	return all
}()

func (r *reader) serverProperties() protocol.Table {
	return protocol.Table{
		{Key: "capabilities", Value: capabilities},
		{Key: "cluster_name", Value: check.Shortened(r.env.Editor.Catalog().ClusterName(r.env.ClusterName))}, // it has to fit the smallest frame
		{Key: "copyright", Value: "Copyright (c) the Warren authors"},
		{Key: "information", Value: "Licensed under the Apache License, Version 2.0"},
		{Key: "platform", Value: r.env.Platform},
		{Key: "product", Value: r.env.Product},
		{Key: "version", Value: r.env.Version},
	}
}

// tune negotiates the connection's limits. A client may lower the offered values, down to a usable minimum.
func (r *reader) tune() error {
	r.write(&protocol.ConnectionTune{
		ChannelMax: r.env.ChannelMax, FrameMax: r.env.FrameMax, Heartbeat: r.env.Heartbeat,
	})
	ok, err := r.expect[*protocol.ConnectionTuneOk]("tuning")
	if err != nil {
		return err
	}
	if refusal := negotiate("channel_max", uint32(ok.ChannelMax), uint32(r.env.ChannelMax), 1); refusal != nil {
		return refusal
	}
	if refusal := negotiate("frame_max", ok.FrameMax, r.env.FrameMax, protocol.FrameMinSize); refusal != nil {
		return refusal
	}
	r.channelMax, r.frameMax = ok.ChannelMax, ok.FrameMax
	r.heartbeat = time.Duration(ok.Heartbeat) * time.Second
	return nil
}

func negotiate(name string, client, offered, lowest uint32) *protocol.Error {
	text := ""
	switch {
	case client == 0:
		text = fmt.Sprintf("negotiated %s = 0 (no limit) is higher than the maximum allowed value (%d)", name, offered)
	case client > offered:
		text = fmt.Sprintf("negotiated %s = %d is higher than the maximum allowed value (%d)", name, client, offered)
	case client < lowest:
		text = fmt.Sprintf("negotiated %s = %d is lower than the minimum allowed value (%d)", name, client, lowest)
	default:
		return nil
	}
	return &protocol.Error{Code: protocol.CodeNotAllowed, Text: text, Method: protocol.ConnectionTuneOkID}
}

// open handles connection.open and enters the vhost.
func (r *reader) open() error {
	if len(r.in.bytes()) == 0 { // connection.tune-ok has no answer
		r.acknowledgeInput()
	}
	wish, err := r.expect[*protocol.ConnectionOpen]("opening")
	if err != nil {
		return err
	}
	if refusal := r.admit(wish.VirtualHost); refusal != nil {
		refusal.Method = wish.ID()
		return refusal
	}
	if err := r.openKeys(wish.VirtualHost); err != nil {
		r.logger.Warn().Err(err).Str("vhost", wish.VirtualHost).Msg("connection refused")
		return protocol.Errorf(protocol.CodeInternalError, "access to vhost '%s' refused for user '%s': vhost '%s' is down", wish.VirtualHost, r.principal.Name(), wish.VirtualHost)
	}
	r.vhost, r.totals = wish.VirtualHost, r.env.Registry.Board.VHost(wish.VirtualHost)
	r.publisher = dispatch.NewPublisher(r.door, r.principal, r.vhost, r.env.Editor.Catalog)
	r.publisher.Board, r.publisher.Old, r.publisher.Early = r.env.Registry.Board, r.env.Old, r.env.appliesEarly()
	r.publisher.Fits = r.keys.Fits
	r.producer = producerID(r.client.producer, r.principal.Name(), r.vhost)
	r.turn = r.principal.Turn()
	r.limitOwn()
	r.setBilling(r.door)
	r.expireLogin()
	r.tellOpened()
	r.write(&protocol.ConnectionOpenOk{})
	r.quickAcks.answered = true
	heartbeat := r.heartbeat
	r.writer.box.order(func(w *writer) {
		w.heartbeat, w.wrote = heartbeat, time.Now()
		w.setBilling(w.door)
		w.reviewLater()
	})
	if !r.local {
		r.logger.Info().Str("user", r.principal.Name()).Str("vhost", r.vhost).Str("name", r.client.name).Msg("connection open")
	}
	return nil
}

// producerID hashes a producer name, which is scoped to the user and vhost. It returns 0 for an empty name.
func producerID(name, user, vhost string) uint64 {
	if name == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(strconv.Quote(user) + strconv.Quote(vhost) + name))
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}

// admit runs RabbitMQ's admission checks, in RabbitMQ's order.
func (r *reader) admit(vhost string) *protocol.Error {
	c := r.env.Editor.Catalog()
	if c.VHost(vhost) == nil {
		return protocol.Errorf(protocol.CodeNotAllowed, "vhost %s not found", vhost)
	}
	if refusal := r.env.Registry.enter(c, r.Session, vhost); refusal != nil {
		return refusal
	}
	c = r.env.Editor.Catalog() // the registry reports later deletions; this sees the earlier ones
	r.admitted = c.Revision
	if refusal := r.principal.Enter(c, vhost); refusal != nil || r.local {
		return refusal
	}
	if by := r.env.Registry.Rates.Admit(c, topology.ConnectionRate, r.principal.Name(), vhost, r.Session.torn); by != nil {
		return protocol.Errorf(protocol.CodeNotAllowed, "connection refused: %s is reached", by.With(by.Limit()))
	}
	return nil
}

// controlFrame handles a frame on channel 0 of an open connection.
func (r *reader) controlFrame(f protocol.Frame) error {
	switch f.Type {
	case protocol.FrameHeartbeat:
		r.publisher.Rest()
		r.quickAcks.answered = true
		return nil
	case protocol.FrameMethod:
	default:
		if !r.closing.Load() {
			r.refuse(protocol.UnexpectedFrame(f), 0)
		}
		return nil
	}
	m, err := protocol.DecodeMethod(f.Payload)
	switch m.(type) {
	case *protocol.ConnectionCloseOk:
		if r.closing.Load() {
			return r.finishClose(true)
		}
	case *protocol.ConnectionClose:
		r.finishBuffered()
		r.payBeforeClose()
		if r.closing.Swap(true) { // both sides close at the same time
			r.write(&protocol.ConnectionCloseOk{})
			return nil
		}
		return r.connectionClose()
	}
	switch update, is := m.(*protocol.ConnectionUpdateSecret); {
	case r.closing.Load():
	case err != nil:
		r.refuse(asRefusal(err), 0)
	case is:
		r.updateSecret(update)
	default:
		r.refuse(unexpected("running", m), 0)
	}
	return nil
}
