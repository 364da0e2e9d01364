package main

import (
	"io"
	"net"
	"testing"
	"time"
)

// echoProxy returns a proxy to a server that sends back what it gets.
func echoProxy(t *testing.T) *proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() { _, _ = io.Copy(conn, conn); _ = conn.Close() }()
		}
	}()
	p, err := newProxy(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = l.Close(), p.listener.Close() })
	return p
}

func dialProxy(t *testing.T, p *proxy) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", p.addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	return conn
}

func echoes(conn net.Conn) bool {
	_, _ = conn.Write([]byte{1}) // the read fails too
	_, err := conn.Read(make([]byte, 1))
	return err == nil
}

// TestChoosingConnectionsHoldsUpNoOther: on a busy machine it takes seconds, and a fault for one link would cut off the whole node.
func TestChoosingConnectionsHoldsUpNoOther(t *testing.T) {
	p := echoProxy(t)
	other := dialProxy(t, p)
	if !echoes(other) {
		t.Fatal("an open proxy forwards nothing")
	}
	choosing, chosen := make(chan struct{}), make(chan struct{})
	p.setFor(cut, func(in net.Conn) bool {
		if in.RemoteAddr().String() == other.LocalAddr().String() {
			return false
		}
		close(choosing)
		<-chosen
		return true
	})
	victim := dialProxy(t, p)
	if <-choosing; !echoes(other) {
		t.Error("a connection waits while another is being chosen")
	}
	if close(chosen); echoes(victim) {
		t.Error("a connection that is cut is served")
	}
}
