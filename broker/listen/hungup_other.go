//go:build !linux

package listen

import "net"

// HungUp cannot tell here whether the other end has closed a connection.
func HungUp(net.Conn) bool { return false }
