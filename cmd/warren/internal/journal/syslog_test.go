package journal

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/settings"
)

// syslogSettings are those of a log that goes only to an address, with further keys below log.syslog.
func syslogSettings(t *testing.T, address, further string) *settings.Values {
	t.Helper()
	host, port, err := net.SplitHostPort(address)
	must(t, err)
	flags := map[string]string{"log.console": "false", "log.syslog": "true", "log.syslog.ip": host, "log.syslog.port": port}
	for pair := range strings.SplitSeq(further, ",") {
		key, value, _ := strings.Cut(pair, "=")
		flags["log.syslog."+key] = value
	}
	v, err := settings.Load(settings.Sources{Flags: flags})
	must(t, err)
	return v
}

// counted reads a message that follows its length.
func counted(t *testing.T, in *bufio.Reader) string {
	t.Helper()
	var length int
	_, err := fmt.Fscanf(in, "%d", &length)
	must(t, err)
	message := make([]byte, 1+length)
	_, err = io.ReadFull(in, message)
	must(t, err)
	return strings.TrimPrefix(string(message), " ")
}

// listenForSyslog returns the address of a server, a file with its certificate, and what returns its messages one by one.
func listenForSyslog(t *testing.T, transport string) (address, trusted string, next func() string) {
	t.Helper()
	late := time.Now().Add(time.Minute)
	if transport == "udp" {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		must(t, errors.Join(err, conn.SetDeadline(late)))
		t.Cleanup(func() { _ = conn.Close() })
		return conn.LocalAddr().String(), "", func() string {
			datagram := make([]byte, 1<<16)
			n, _, err := conn.ReadFrom(datagram)
			must(t, err)
			return string(datagram[:n])
		}
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, errors.Join(err, l.SetDeadline(late)))
	t.Cleanup(func() { _ = l.Close() })
	lender := httptest.NewTLSServer(nil) // of a certificate
	lender.Close()
	trusted = filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}), 0o600))
	var in *bufio.Reader
	return l.Addr().String(), trusted, func() string {
		if in == nil {
			conn, err := l.Accept()
			must(t, err)
			must(t, conn.SetDeadline(late))
			if transport == "tls" {
				conn = tls.Server(conn, &tls.Config{Certificates: lender.TLS.Certificates})
			}
			t.Cleanup(func() { _ = conn.Close() })
			in = bufio.NewReader(conn)
		}
		return counted(t, in)
	}
}

// TestSyslog has the priorities, names and framing of RabbitMQ 4.2 for the same settings. A line break in a name makes no second message.
func TestSyslog(t *testing.T) {
	const bsd, ietf = `[A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d [^ .]+ `, `1 \d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z \S+ `
	const text = `odd name="a\\n<0>b"`
	for i, c := range []struct{ transport, further, first, second string }{
		{"udp", "level=info", `<30>` + bsd + `rabbitmq-server\[\d+\]: plain`, `<28>` + bsd + `rabbitmq-server\[\d+\]: ` + text},
		{"tcp", "level=warning", `<28>` + bsd + `rabbitmq-server\[\d+\]: ` + text, `<27>.*: last`},
		{"udp", "protocol=rfc5424,identity=mq,facility=local3", `<158>` + ietf + `mq \d+ - - plain`, `<156>` + ietf + `mq \d+ - - ` + text},
		{"tls", "formatter=json,level=debug", `<31>` + ietf + `rabbitmq-server \d+ - - \{"level":"debug","time":\d+,"message":"detail"\}`, `<30>.*"plain"\}`},
	} {
		t.Run(fmt.Sprint(i, c.transport), func(t *testing.T) {
			address, trusted, next := listenForSyslog(t, c.transport)
			j, err := Open(syslogSettings(t, address, c.further+",transport="+c.transport+",ssl_options.cacertfile="+trusted))
			must(t, err)
			defer j.Close()
			logger := j.Area("queue")
			logger.Debug().Msg("detail")
			logger.Info().Msg("plain")
			logger.Warn().Str("name", "a\n<0>b").Msg("odd")
			logger.Error().Msg("last")
			for _, want := range []string{c.first, c.second} {
				if got := next(); !regexp.MustCompile("^" + want + "$").MatchString(got) {
					t.Errorf("got %q, want %s", got, want)
				}
			}
		})
	}
}

// TestALineTooLongForUDPHoldsUpNoOther.
func TestALineTooLongForUDPHoldsUpNoOther(t *testing.T) {
	address, _, next := listenForSyslog(t, "udp")
	j, err := Open(syslogSettings(t, address, "transport=udp"))
	must(t, err)
	defer j.Close()
	logger := j.Area("queue")
	logger.Info().Msg(strings.Repeat("x", 1<<17))
	logger.Info().Msg("short")
	if long, short := next(), next(); len(long) != datagramMax || !strings.HasSuffix(short, "short") {
		t.Errorf("%d bytes, and then %.100q", len(long), short)
	}
}

// TestLinesWaitForTheSyslogServer, which starts late and then restarts. Nobody who logs waits with them, and the outage is reported once.
func TestLinesWaitForTheSyslogServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, err := Open(syslogSettings(t, "127.0.0.1:514", "transport=tcp"))
		must(t, err)
		var reports atomic.Int32
		offered := make(chan net.Conn, 1)
		j.syslog.report = func(error) { reports.Add(1) }
		j.syslog.dial = func(context.Context) (net.Conn, error) {
			if len(offered) == 0 {
				return nil, errors.New("connection refused")
			}
			return <-offered, nil
		}
		logger := j.Area("queue")
		for round := range 2 {
			began := time.Now()
			for i := range 100 {
				logger.Info().Msgf("line %d of round %d", i, round)
			}
			if took := time.Since(began); took > linePatience {
				t.Errorf("logging waits for %v", took)
			}
			time.Sleep(time.Minute)
			own, server := net.Pipe()
			offered <- own
			for i, in := 0, bufio.NewReader(server); i < 100; i++ {
				if got := counted(t, in); !strings.HasSuffix(got, fmt.Sprintf(": line %d of round %d", i, round)) {
					t.Fatalf("message %d is %q", i, got)
				}
			}
			must(t, server.Close())
			synctest.Wait()
		}
		logger.Info().Msg("to nobody") // which does not keep the process from ending
		if must(t, j.Close()); reports.Load() != 1 {
			t.Errorf("%d reports", reports.Load())
		}
	})
}

// TestWrongSyslogSettingsAreNamed.
func TestWrongSyslogSettingsAreNamed(t *testing.T) {
	for further, want := range map[string]string{
		"identity=my broker":                          "log.syslog.identity",
		"transport=ssl,protocol=rfc3164":              "log.syslog.protocol",
		"transport=tls,ssl_options.cacertfile=absent": "log.syslog.ssl_options.cacertfile",
	} {
		if _, err := Open(syslogSettings(t, "127.0.0.1:514", further)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", further, err)
		}
	}
}
