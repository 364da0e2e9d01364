package settings

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
)

// advancedFile is RabbitMQ's second configuration file. It is written in Erlang, and Warren does not read it.
const advancedFile = "advanced.config"

// nothingAdvanced matches a file that sets nothing, once its comments are removed.
var nothingAdvanced, advancedComment = regexp.MustCompile(`^\[\s*\]\s*\.?$|^$`), regexp.MustCompile(`(?m)%.*$`)

// advanced warns about a non-empty advanced.config that RabbitMQ would read: the one that its variable names, or the one next to rabbitmq.conf.
func (l *loading) advanced() {
	var files []string
	if said := l.environ["RABBITMQ_ADVANCED_CONFIG_FILE"]; said != "" {
		files = []string{said, said + ".config"} // RabbitMQ accepts both
	} else {
		for _, file := range l.values.Files {
			if filepath.Base(file) == "rabbitmq.conf" {
				files = append(files, filepath.Join(filepath.Dir(file), advancedFile))
			}
		}
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil || nothingAdvanced.MatchString(strings.TrimSpace(advancedComment.ReplaceAllString(string(plaintext.Of(text)), ""))) {
			continue
		}
		l.warn("%s is not read: most of what can stand in it has a key of its own in rabbitmq.conf, see warren config list", file)
		return
	}
}
