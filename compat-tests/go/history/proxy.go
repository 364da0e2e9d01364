package main

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
)

// proxyMode is how a proxy treats connections.
type proxyMode uint8

const (
	open proxyMode = iota
	held           // it accepts connections and bytes, and forwards nothing
	cut            // it closes existing and new connections
)

// proxy forwards connections to an address, and can hold or cut them.
type proxy struct {
	listener net.Listener
	target   string

	mu    sync.Mutex // guards what follows
	rule  *rule
	again *sync.Cond             // with mu: signals a change
	conns map[net.Conn]proxyMode // incoming connections, with their modes
}

// rule is a mode for some connections. The others are open.
type rule struct {
	mode  proxyMode
	whose func(net.Conn) bool // selects the incoming connections; nil: all
}

func newProxy(target string) (*proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: l, target: target, rule: &rule{}, conns: map[net.Conn]proxyMode{}}
	p.again = sync.NewCond(&p.mu)
	go p.accept()
	return p, nil
}

func (p *proxy) addr() string { return p.listener.Addr().String() }

func (p *proxy) set(w proxyMode) { p.setFor(w, nil) }

func (p *proxy) setFor(w proxyMode, whose func(net.Conn) bool) {
	r := &rule{w, whose}
	p.mu.Lock()
	p.rule = r
	conns := slices.Collect(maps.Keys(p.conns))
	p.mu.Unlock()
	for _, in := range conns {
		p.treat(in, r)
	}
}

// treat applies a rule to a connection, unless either is gone. Selecting is slow, and must not hold up the other connections.
func (p *proxy) treat(in net.Conn, r *rule) {
	mode := open
	if r.whose == nil || r.whose(in) {
		mode = r.mode
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, there := p.conns[in]; !there || r != p.rule {
		return
	}
	if p.conns[in] = mode; mode == cut {
		_ = in.Close()
	}
	p.again.Broadcast()
}

func (p *proxy) accept() {
	for {
		in, err := p.listener.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", p.target)
		if err != nil {
			_ = in.Close()
			continue
		}
		p.mu.Lock()
		p.conns[in] = held // until it is treated
		go p.treat(in, p.rule)
		p.mu.Unlock()
		go p.carry(in, in, out)
		go p.carry(in, out, in)
	}
}

// carry forwards one direction of an incoming connection.
func (p *proxy) carry(in, from, to net.Conn) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			break
		}
		if p.wait(in) == cut {
			break
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			break
		}
	}
	_, _ = from.Close(), to.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, in)
	p.again.Broadcast()
}

// wait blocks while a connection is held, and returns its mode: cut if it has ended.
func (p *proxy) wait(in net.Conn) proxyMode {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.conns[in] == held {
		p.again.Wait()
	}
	if mode, there := p.conns[in]; there {
		return mode
	}
	return cut
}

// owns reports whether the node's process has the other end of a connection on this machine.
func (n *node) owns(conn net.Conn) bool {
	n.mu.Lock()
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.cmd.Process.Pid)) // the pattern is valid
	n.mu.Unlock()
	table, _ := os.ReadFile("/proc/net/tcp") // without it nothing is owned
	ends := regexp.MustCompile(fmt.Sprintf(`:%04X \w+:%04X(?: +\S+){6} +(\d+)`, conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port))
	inode := ends.FindSubmatch(table)
	return inode != nil && slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file) // it may have been closed
		return target == "socket:["+string(inode[1])+"]"
	})
}
