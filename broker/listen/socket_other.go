//go:build !linux

package listen

import "net"

// HungUp always returns false: this system cannot detect a closed peer.
func HungUp(net.Conn) bool { return false }

// Unread always returns 0: this system cannot report unread bytes.
func Unread(net.Conn) int { return 0 }

// QuickAck does nothing: this system decides alone when TCP acknowledges.
func QuickAck(net.Conn) {}

// Bounded returns the connection as it is.
func Bounded(conn net.Conn, _ Buffers) net.Conn { return conn }

// Direct returns the connection as it is.
func Direct(conn net.Conn, _ Buffers) net.Conn { return conn }
