package redact

import "testing"

func TestURLs(t *testing.T) {
	for text, want := range map[string]string{
		"amqp://host:5672/%2F":               "amqp://host:5672/%2F",
		"at amqp://u:p/a@s%s@host, a:b@c":    "at amqp://u:***@host, a:b@c",
		"http://a:2379,http://u:pw@b:2379":   "http://a:2379,http://u:***@b:2379",
		"amqp://ann@example.org:pw@host":     "amqp://ann@example.org:***@host",
		"amqp://ann@host:5672":               "amqp://ann@host:5672",
		"http://u:one@a:2379,http://v:two@b": "http://u:***@a:2379,http://v:***@b",
	} {
		if got := URLs(text); got != want {
			t.Errorf("%s: %s", text, got)
		}
	}
}
