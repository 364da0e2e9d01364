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

// handshake leads the connection from the protocol header to connection.open-ok. The whole of it has one deadline.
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

// refuseHandshake sends connection.close before there is a running connection, and waits for the client to have read it.
func (r *reader) refuseHandshake(refusal *protocol.Error) error {
	r.logger.Warn().Uint16("code", refusal.Code).Str("reason", refusal.Text).Msg("connection refused")
	r.write(closeFor(refusal))
	r.listenFor(lingerTime)
	if !r.awaitCloseOk() {
		r.linger()
	}
	return errOver
}

// handshakeBytes is room for what the broker says in one step of the handshake.
const handshakeBytes = 1 << 10

// write sends a method on channel 0 at once: until the connection is open the writer has nothing to say.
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
		_, _ = r.conn.Write([]byte(refusal)) // whoever it is will see the close
		if half, ok := r.conn.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
			r.linger()
		}
		return errOver
	}
	r.in.skip(protocol.ProtocolHeaderSize)
	return nil
}

// next reads the next method on channel 0; heartbeats are stepped over.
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
			err = r.borne(m.Decode(args))
		}
		return m, err
	}
}

// expect reads the one method that may come in a state of the handshake.
func expect[M protocol.Method](r *reader, state string) (M, error) {
	m, err := r.next()
	wanted, is := m.(M)
	if err == nil && !is {
		err = unexpected(state, m)
	}
	return wanted, err
}

// borne gives what is wrong with a method. The broker itself may name what no client can: things of such names were made over HTTP, and
// have to be deleted some day.
func (r *reader) borne(err error) error {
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
	ok, err := expect[*protocol.ConnectionStartOk](r, "starting")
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

// refuseLogin tells a client that understands it that its login was refused; others find the socket closed after a while.
func (r *reader) refuseLogin(mechanism string, err error) error {
	r.env.Logins.Warn().Uint64("conn", r.id).Str("peer", r.conn.RemoteAddr().String()).Str("user", r.principal.Name()).Str("mechanism", mechanism).Err(err).Msg("login refused")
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

// pause waits, but no longer than the client does.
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

// capabilities are what the broker tells every client that it can do.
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

// tune agrees on the connection's limits. A client may lower what is offered, but not below what is of use.
func (r *reader) tune() error {
	r.write(&protocol.ConnectionTune{
		ChannelMax: r.env.ChannelMax, FrameMax: r.env.FrameMax, Heartbeat: r.env.Heartbeat,
	})
	ok, err := expect[*protocol.ConnectionTuneOk](r, "tuning")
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

// open enters the vhost.
func (r *reader) open() error {
	wish, err := expect[*protocol.ConnectionOpen](r, "opening")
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
	r.publisher.Board, r.publisher.Old = r.env.Registry.Board, r.env.Old
	r.producer = producerID(r.client.producer, r.principal.Name(), r.vhost)
	r.turn = r.principal.Turn()
	r.limitOwn()
	r.pays(r.door)
	r.expireLogin()
	r.tellOpened()
	r.write(&protocol.ConnectionOpenOk{})
	heartbeat := r.heartbeat
	r.writer.box.order(func(w *writer) {
		w.heartbeat, w.wrote = heartbeat, time.Now()
		w.pays(w.door)
		w.reviewLater()
	})
	if !r.local {
		r.logger.Info().Str("user", r.principal.Name()).Str("vhost", r.vhost).Str("name", r.client.name).Msg("connection open")
	}
	return nil
}

// producerID makes a number of a producer's name, which is a user's own; 0 for none.
func producerID(name, user, vhost string) uint64 {
	if name == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(strconv.Quote(user) + strconv.Quote(vhost) + name))
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}

// admit checks what RabbitMQ checks, in its order.
func (r *reader) admit(vhost string) *protocol.Error {
	c := r.env.Editor.Catalog()
	if c.VHost(vhost) == nil {
		return protocol.Errorf(protocol.CodeNotAllowed, "vhost %s not found", vhost)
	}
	if refusal := r.env.Registry.enter(c, r.Session, vhost); refusal != nil {
		return refusal
	}
	c = r.env.Editor.Catalog() // from now on the registry tells of deletions; what went before is seen here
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
			return r.part(true)
		}
	case *protocol.ConnectionClose:
		r.finishKept()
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
