package amqpurl

import (
	"io"
	"net"
	"strings"
	"testing"
)

func TestAMalformedURLIsExplainedWithoutItsPassword(t *testing.T) {
	for _, text := range []string{
		"guest:canary@127.0.0.1:1", "amqp:guest:canary@127.0.0.1:1", "127.0.0.1:1", "http://guest:canary@127.0.0.1:1", "amqp://guest:canary%zz@127.0.0.1:1", "",
	} {
		if _, err := Dial(text, ""); err == nil || strings.Contains(err.Error(), "canary") || !strings.Contains(err.Error(), "amqp://user:password@host") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestAPortOfAnotherProtocol(t *testing.T) {
	for protocol, answer := range map[string]string{"HTTP": "HTTP/1.1 400 Bad Request\r\n\r\n", "TLS": "\x15\x03\x01\x00\x02\x02\x0a", "none": ""} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer l.Close()
			if conn, err := l.Accept(); err == nil {
				_, _ = io.CopyN(io.Discard, conn, 8) // the protocol header
				_, _ = io.WriteString(conn, answer)
				_ = conn.Close()
			}
		}()
		_, err = Dial("amqp://guest:canary@"+l.Addr().String(), "")
		if err == nil || strings.Contains(err.Error(), "canary") || !strings.Contains(err.Error(), "Check the port") {
			t.Errorf("%s: %v", protocol, err)
		}
	}
}
