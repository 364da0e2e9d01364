package settings

// Facilities are the names of syslog's facilities, in the order of their numbers (RFC 5424, 6.2.1).
var Facilities = []string{
	"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "ntp", "audit", "alert", "clock",
	"local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
}

// syslogSettings are the settings for sending the log to a syslog server.
var syslogSettings = append([]Setting{
	{Name: "log.syslog", Kind: Boolean, Default: "false", Text: "also log to a syslog server"},
	{Name: "log.syslog.host", Default: "127.0.0.1", Text: "host of the syslog server"},
	{Name: "log.syslog.ip", Text: "address of the syslog server, in place of log.syslog.host"},
	{Name: "log.syslog.port", Kind: Number, Least: 1, Most: 65535, Default: "514", Text: "port of the syslog server"},
	{Name: "log.syslog.transport", Kind: Choice, Choices: []string{"udp", "tcp", "tls"}, Means: map[string]string{"ssl": "tls"}, Default: "udp", Text: "how the syslog server is reached"},
	{Name: "log.syslog.protocol", Kind: Choice, Choices: []string{"rfc3164", "rfc5424"}, Text: "form of syslog messages; default: rfc3164, and rfc5424 over TLS"},
	{Name: "log.syslog.identity", Default: "rabbitmq-server", Text: "name of the program in syslog messages"},
	{Name: "log.syslog.facility", Kind: Choice, Choices: Facilities, Means: map[string]string{"kernel": "kern"}, Default: "daemon", Text: "facility of syslog messages"},
	{Name: "log.syslog.level", Kind: Level, Reload: true, Text: "minimum level of what is sent to the syslog server"},
	{Name: "log.syslog.formatter", Kind: Choice, Choices: outputs, Default: "plaintext", Text: "format of the text in syslog messages"},
}, client("log.syslog.ssl_options", "the syslog server")...)
