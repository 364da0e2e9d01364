package settings

import (
	"cmp"
	"fmt"
	"strings"
)

// Most of RabbitMQ's variables are the value of one setting: see Setting.Also. Those in this file are not.
const (
	levelsVariable = "RABBITMQ_LOG"
	outputVariable = "RABBITMQ_LOGS"
)

// outputsByWord are the settings for the values of outputVariable that name no file.
var outputsByWord = map[string][2]string{
	"-stderr": {"log.console.stdio", "stderr"}, "syslog:": {"log.syslog", "true"}, "exchange:": {"log.file", "-"},
}

// specialVariables reads them. What cannot be followed is a warning: RabbitMQ starts with it too.
func (l *loading) specialVariables() {
	if pair, known := outputsByWord[l.environ[outputVariable]]; known {
		l.environ[outputVariable] = "-"
		l.putOrWarn(outputVariable, pair[0], pair[1])
	}
	for item := range strings.SplitSeq(l.environ[levelsVariable], ",") {
		l.logLevel(item)
	}
	for _, name := range []string{"RABBITMQ_QUORUM_DIR", "RABBITMQ_STREAM_DIR"} {
		if l.environ[name] != "" {
			l.warn("%s has no effect in Warren: queues of all types are kept in data_dir", name)
		}
	}
}

// logLevel reads one item of levelsVariable: LEVEL, AREA=LEVEL, AREA for info, -AREA for none, or a switch of the format.
func (l *loading) logLevel(item string) {
	area, level, paired := strings.Cut(item, "=")
	switch {
	case item == "" || item[1:] == "color" || item[1:] == "single_line":
		return
	case item[1:] == "json":
		format := map[byte]string{'+': "json", '-': "plaintext"}[item[0]]
		l.putOrWarn(levelsVariable, "log.console.formatter", format)
		l.putOrWarn(levelsVariable, "log.file.formatter", format)
		return
	case !paired && Find("log.default.level").check(item) == nil:
		area, level = "default", item
	case !paired && item[0] == '-':
		area, level = item[1:], "none"
	}
	l.putOrWarn(levelsVariable, "log."+area+".level", cmp.Or(level, "info"))
}

// putOrWarn records a value that follows from a variable.
func (l *loading) putOrWarn(variable, key, value string) {
	err := fmt.Errorf("%s: %s has no effect in Warren", variable, key)
	if s := Find(key); s != nil {
		err = l.put(s, key, value, variable, fromVariable)
	}
	if err != nil {
		l.warn("%v", err)
	}
}
