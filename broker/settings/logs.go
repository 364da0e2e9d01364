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

// LayoutKeys follow log.console.formatter and log.file.formatter. If one is set, the lines of that output look like RabbitMQ's.
var LayoutKeys = []string{"time_format", "level_format", "plaintext.format", "json.field_map", "json.verbosity_map"}

func layoutSettings() (list []Setting) {
	texts := []string{
		"form of the time: rfc3339_space, rfc3339_T, epoch_usecs, epoch_secs or lager_default", "form of the level: lc, uc, lc3, uc3, lc4 or uc4",
		"template of a text line, such as $time [$level] $msg", "order and names of JSON fields, such as time:ts level msg *:-",
		"numbers for the JSON field verbosity, by level, such as debug:2 info:1 *:0",
	}
	for _, output := range []string{"log.console", "log.file"} {
		for i, key := range LayoutKeys {
			list = append(list, Setting{Name: output + ".formatter." + key, Text: texts[i]})
		}
	}
	return list
}

// FileAreas are the areas of the log that can have a file of their own.
var FileAreas = []string{"connection", "channel", "queue", "user", "ra"}

// logFileSettings returns the settings for the files of areas, and for the rotation of all log files.
func logFileSettings() []Setting {
	list := rotationSettings("log.file")
	for _, area := range FileAreas {
		list = append(list, Setting{Name: "log." + area + ".file", Text: "file that gets the lines of this area, instead of the other outputs"})
		list = append(list, rotationSettings("log."+area)...)
	}
	return list
}

func rotationSettings(file string) []Setting {
	return []Setting{
		{Name: file + ".rotation.size", Kind: Number, Text: "bytes at which the log file is rotated; default: never"},
		{Name: file + ".rotation.date", Text: "when the log file is rotated: $D0 daily at midnight, $W0D23 on Sundays at 23:00, $M1 monthly, $H0 hourly; default: never"},
		{Name: file + ".rotation.count", Kind: Number, Default: "0", Text: "rotated log files that are kept"},
		{Name: file + ".rotation.compress", Kind: Boolean, Default: "false", Text: "compress rotated log files with gzip"},
	}
}
