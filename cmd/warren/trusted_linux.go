package main

import (
	"net"
	"os"
	"syscall"
)

// knowsPeers means that trusted does not rely on the mode of the socket's file.
const knowsPeers = true

// trusted reports whether the other end of a unix socket is root or the user of this process.
func trusted(conn net.Conn) bool {
	unix, ok := conn.(*net.UnixConn)
	if !ok {
		return false
	}
	raw, err := unix.SyscallConn()
	if err != nil {
		return false
	}
	allowed := false
	err = raw.Control(func(fd uintptr) {
		peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
		allowed = err == nil && (peer.Uid == 0 || int(peer.Uid) == os.Geteuid())
	})
	return err == nil && allowed
}
