package settings

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
)

// advancedFile is RabbitMQ's second configuration file. It is written in Erlang, and Warren does not read it.
const advancedFile = "advanced.config"

// nothingAdvanced matches a file that sets nothing, once its comments are removed.
var nothingAdvanced, advancedComment = regexp.MustCompile(`^\[\s*\]\s*\.?$|^$`), regexp.MustCompile(`(?m)%.*$`)

// advanced warns about the non-empty or unreadable files in Erlang that RabbitMQ would read: rabbitmq.config and advanced.config.
func (l *loading) advanced(from Sources) {
	var files []string
	advanced := l.environ["RABBITMQ_ADVANCED_CONFIG_FILE"]
	if advanced != "" {
		files = []string{advanced, advanced + ".config"} // RabbitMQ accepts both
	}
	said, _ := l.name(from, "config")
	for _, file := range slices.Concat([]string{said}, from.Files, l.values.Files) {
		if file = filepath.Clean(strings.TrimSuffix(file, ".conf")); filepath.Base(file) == "rabbitmq" {
			files = append(files, file+".config", cmp.Or(advanced, filepath.Join(filepath.Dir(file), advancedFile)))
		}
	}
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		if _, err := os.Stat(file); err != nil {
			continue
		}
		text, err := os.ReadFile(file)
		if err == nil && nothingAdvanced.MatchString(strings.TrimSpace(advancedComment.ReplaceAllString(string(plaintext.Of(text)), ""))) {
			continue
		}
		l.warn("%s is not read: most of what can stand in it has a key of its own in rabbitmq.conf, see warren config list", file)
	}
}
