//go:build !linux

package main

import "net"

const knowsPeers = false

// trusted relies on the file's mode: only the user of this process and root can open the socket.
func trusted(net.Conn) bool { return true }
