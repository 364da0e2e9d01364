//go:build !linux

package listen

import "net"

// HungUp cannot tell here whether the other end has closed a connection.
func HungUp(net.Conn) bool { return false }

// Unread cannot tell here how many bytes wait to be read.
func Unread(net.Conn) int { return 0 }
