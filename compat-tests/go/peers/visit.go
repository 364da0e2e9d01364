package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// visit opens a connection and closes it cleanly. It writes the frames itself, because a client library takes longer than the brokers do.
func visit(uri string) error {
	u, err := amqp.ParseURI(uri)
	if err != nil {
		return err
	}
	c, err := net.DialTimeout("tcp", net.JoinHostPort(u.Host, strconv.Itoa(u.Port)), answerTime)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(answerTime)) // the first write reports any error
	in, login := bufio.NewReader(c), "\x00"+u.Username+"\x00"+u.Password
	const start, startOk, tune, tuneOk, open, openOk, end, endOk = 10, 11, 30, 31, 40, 41, 50, 51
	for _, step := range []struct {
		say    string
		answer byte
	}{
		{"AMQP\x00\x00\x09\x01", start},
		{method(startOk, long("")+"\x05PLAIN"+long(login)+"\x05en_US"), tune},
		{method(tuneOk, "\x00\x01"+"\x00\x02\x00\x00"+"\x00\x00") + method(open, long(u.Vhost)[3:]+"\x00\x00"), openOk}, // one channel, 128 KiB, no heartbeats
		{method(end, "\x00\xc8\x00\x00\x00\x00\x00"), endOk},
	} {
		if _, err := io.WriteString(c, step.say); err != nil {
			return err
		}
		head, err := in.Peek(11) // the frame header, and the ids of class and method
		if err != nil {
			return err
		}
		if head[10] != step.answer {
			return fmt.Errorf("the broker answers with method %d, not %d", head[10], step.answer)
		}
		if _, err := in.Discard(8 + int(binary.BigEndian.Uint32(head[3:]))); err != nil {
			return err
		}
	}
	return nil
}

// method returns a frame with a method of the class connection.
func method(id byte, arguments string) string {
	return "\x01\x00\x00" + long(string([]byte{0, 10, 0, id})+arguments) + "\xce"
}

// long prefixes a text with its length, in four bytes.
func long(text string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(text)))) + text
}
