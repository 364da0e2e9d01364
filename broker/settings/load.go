package settings

import (
	"bytes"
	"cmp"
	_ "embed" // known.txt
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/warrenmq/warren/broker/plaintext"
)

// known are RabbitMQ's keys that Warren reads over, one a line.
//
//go:embed known.txt
var known string

var withoutEffect = sync.OnceValue(func() map[string]bool {
	names := map[string]bool{}
	for name := range strings.FieldsSeq(known) {
		if Find(name) == nil {
			names[name] = true
		}
	}
	return names
})

// ignoredPrefixes are the first words of keys for features that Warren lacks: RabbitMQ's plugins, and Erlang's socket options.
var ignoredPrefixes = []string{
	"mqtt", "stomp", "stream", "tcp_listen_options", "web_mqtt", "web_stomp",
}

// harmlessValues are values of ineffective keys that match what Warren does anyway, and so need no warning.
var harmlessValues = map[string][]string{
	"classic_queue.default_version": {"2"}, "management.disable_stats": {"false"},
	"ssl_options.honor_cipher_order": {"true"}, "ssl_options.honor_ecc_order": {"true"}, "ssl_options.client_renegotiation": {"false"},
	"ssl_options.secure_renegotiate": {"true"}, "management.ssl.honor_cipher_order": {"true"}, "management.ssl.honor_ecc_order": {"true"},
	"management.ssl.client_renegotiation": {"false"}, "management.ssl.secure_renegotiate": {"true"},
	"management.rates_mode": {"basic"}, "reverse_dns_lookups": {"false"}, "tcp_listen_options.exit_on_close": {"false"},
	"tcp_listen_options.keepalive": {"true"}, "tcp_listen_options.nodelay": {"true"}, "vm_memory_calculation_strategy": {"rss"},
}

// isKnown reports whether a key is one of RabbitMQ's that has no effect here.
func isKnown(key string) bool {
	words := Split(key)
	if withoutEffect()[key] || len(words) > 1 && slices.Contains(ignoredPrefixes, words[0]) {
		return true
	}
	for name := range withoutEffect() {
		if strings.Contains(name, "$") && fits(strings.Split(name, "."), words) {
			return true
		}
	}
	return false
}

// Sources are where values come from.
type Sources struct {
	// Flags are the command line's values, by setting name.
	Flags map[string]string
	// Environ is the environment: NAME=value each.
	Environ []string
	// Files are the candidates for the configuration file if none is specified; the first that exists is read.
	Files []string
	// EnvFile is the default location of RabbitMQ's environment file if RABBITMQ_CONF_ENV_FILE is not set; "": none.
	EnvFile string
	// Defaults override those in List, by setting name.
	Defaults map[string]string
	// Prompt asks the person starting the broker for the passphrase of encrypted values. nil: prompting is not possible.
	Prompt func() (string, error)
	// Partial skips values that cannot be expanded or decrypted here, and unreadable directories. It is for tools that only need to locate a broker.
	Partial bool
}

// loading is the state of a Load.
type loading struct {
	values  *Values
	environ map[string]string
	lines   []placed // of all files, in the order in which they are read
	prompt  func() (string, error)
	partial bool
}

// Load reads all sources. Tolerable problems go to Values.Warnings, keys without effect to Values.Idle; anything else is an error.
func Load(from Sources) (*Values, error) {
	l := loading{
		values: &Values{set: map[string]Value{}, defaults: from.Defaults}, environ: map[string]string{}, prompt: from.Prompt, partial: from.Partial,
	}
	for _, pair := range from.Environ {
		if name, value, ok := strings.Cut(pair, "="); ok {
			l.environ[name] = value
		}
	}
	if err := l.envFile(from.EnvFile); err != nil {
		return nil, err
	}
	if err := l.files(from); err != nil {
		return nil, err
	}
	l.advanced(from)
	if err := l.take(); err != nil {
		return nil, err
	}
	l.erlangArguments()
	l.specialVariables()
	if err := l.variables(); err != nil {
		return nil, err
	}
	for name, value := range from.Flags {
		s := Find(name)
		if s == nil {
			return nil, fmt.Errorf("there is no setting %q", name)
		}
		if err := l.putWhole(s, value, "--"+s.Flag(), fromFlag); err != nil {
			return nil, err
		}
	}
	if err := l.decipher(); err != nil {
		return nil, err
	}
	return l.values.placeNode(), l.values.checkConsistency()
}

// name looks up a setting that locates other settings, and so comes from the command line or the environment.
func (l *loading) name(from Sources, name string) (value, where string) {
	if value, ok := from.Flags[name]; ok {
		return value, "--" + Find(name).Flag()
	}
	for _, v := range slices.Backward(Find(name).Variables()) {
		if value := l.environ[v]; value != "" {
			return value, v
		}
	}
	return "", ""
}

// files reads the configuration file and those of the directory.
func (l *loading) files(from Sources) error {
	file, where := l.name(from, "config")
	dir, dirWhere := l.name(from, "config_dir")
	dir = cmp.Or(dir, from.Defaults["config_dir"])
	if file == "" && len(from.Files) > 0 {
		file = from.Files[max(0, slices.IndexFunc(from.Files, func(f string) bool { return !isAbsent(f) }))]
	}
	if file != "" && file != "none" {
		if err := l.readPath(file, where); err != nil {
			return err
		}
		dir = cmp.Or(dir, filepath.Join(filepath.Dir(file), "conf.d"))
	}
	if dir == "" || dir == "none" {
		return nil
	}
	if dirWhere == "RABBITMQ_CONFIG_FILES" {
		l.warnOfSkipped(dir)
	}
	return l.readPath(dir, dirWhere)
}

// warnOfSkipped names the files of a directory that are not read, although RabbitMQ reads them whatever their names.
func (l *loading) warnOfSkipped(dir string) {
	files, _ := FilesIn(dir, "*") // readPath reports errors
	for _, file := range files {
		if filepath.Ext(file) != ".conf" && !isDir(file) {
			l.warn("RABBITMQ_CONFIG_FILES: %s is not read: its name does not end in .conf", file)
		}
	}
}

// readPath reads the files that a path names; where is the flag or variable that specified it, "" for a default. As in RabbitMQ, the path
// need not exist, unless a flag or one of Warren's variables names it.
func (l *loading) readPath(path, where string) error {
	list, err := filesOf(path)
	mayLack := where == "" || strings.HasPrefix(where, rabbitPrefix)
	switch {
	case err == nil:
		return l.read(list)
	case !mayLack || !l.partial && (!errors.Is(err, os.ErrNotExist) || !isAbsent(path) || !isAbsent(path+".conf")):
		return &ParseError{cmp.Or(where, "the configuration"), err.Error()}
	case where == "RABBITMQ_CONFIG_FILE":
		l.warn("%s: %v", where, err)
	}
	return nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// read collects the lines of files, and of the files that they include.
func (l *loading) read(files []string) error {
	for _, file := range files {
		if len(l.values.Files) >= filesMax {
			return fmt.Errorf("%s: there are more than %d configuration files; does one include itself?", file, filesMax)
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		l.values.Files = append(l.values.Files, file)
		if len(bytes.TrimSpace(plaintext.Of(text))) > 0 {
			l.values.filled = append(l.values.filled, file)
		}
		lines, err := parse(file, text)
		if err != nil {
			return err
		}
		for _, one := range lines {
			if !one.include {
				l.lines = append(l.lines, placed{one, file})
				continue
			}
			included, err := glob(includedBy(file, one.value))
			if err != nil && l.partial {
				continue
			} else if err != nil {
				return &ParseError{fmt.Sprintf("%s:%d", file, one.number), "include: " + err.Error()}
			}
			if len(included) == 0 && !isPattern(one.value) {
				l.warn("%s:%d: include: there is no file %s", file, one.number, one.value)
			}
			if err := l.read(included); err != nil {
				return err
			}
		}
	}
	return nil
}

// includedBy returns the pattern for an include in file. The file's own directory is escaped, so that it is taken literally.
func includedBy(file, pattern string) string {
	if filepath.IsAbs(pattern) {
		return pattern
	}
	return filepath.Join(strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]").Replace(filepath.Dir(file)), pattern)
}

// filesMax is the maximum number of configuration files.
const filesMax = 1000

// aliases are other names that RabbitMQ has for a key.
var aliases = map[string]string{"connection_max": "max_connections", "password_hashing_module": "password_hash"}

func (l *loading) line(one *placed) error {
	where := one.where()
	one.key = cmp.Or(aliases[one.key], one.key)
	s := Find(one.key)
	if s != nil {
		if why := s.whyIneffective(one.value); why != "" {
			l.warn("%s: %s = %s has no effect in Warren: %s", where, one.key, one.value, why)
			return nil
		}
	}
	why, so := checkUnsupported(one.key, one.value)
	switch {
	case s != nil && !s.FlagOnly:
		return l.put(s, one.key, one.value, where, fromFile)
	case s != nil:
		l.warn("%s: %s has no effect in a file", where, one.key)
	case so:
	case why != "":
		return &ParseError{where, fmt.Sprintf("%s = %s is not possible in Warren: %s", one.key, one.value, why)}
	case isKnown(one.key):
		l.values.Idle = append(l.values.Idle, where+": "+one.key)
	default:
		l.warn("%s: %s is not known%s", where, one.key, didYouMean(NearestKey(one.key)))
	}
	return nil
}

// variables reads the environment.
func (l *loading) variables() error {
	mine := map[string]bool{}
	for i := range List {
		s := &List[i]
		for _, name := range s.Variables() {
			mine[name], mine[name+"_FILE"] = true, s.Secret
			value, ok, err := l.variable(s, name)
			if err != nil {
				return err
			}
			if !ok || value == "" && !strings.HasPrefix(name, "WARREN_") || l.isServiceLink(name) {
				continue
			}
			if err := l.putWhole(s, value, name, fromVariable); err != nil {
				return err
			}
		}
	}
	names := slices.Sorted(maps.Keys(mine))
	for name := range l.environ {
		if strings.HasPrefix(name, "WARREN_") && !mine[name] && !l.isServiceLink(name) {
			l.warn("the variable %s is not known%s", name, didYouMean(Nearest(name, names)))
		}
	}
	slices.Sort(l.values.Warnings)
	return nil
}

// isServiceLink reports whether a variable is one of those that Kubernetes sets in every pod for each Service of its namespace.
func (l *loading) isServiceLink(name string) bool {
	if service, is := strings.CutSuffix(name, "_PORT"); is && l.environ[service+"_SERVICE_HOST"] != "" {
		return strings.Contains(l.environ[name], "://") // otherwise it was set on purpose
	}
	service, _, is := strings.Cut(name, "_SERVICE_")
	if !is {
		service, _, is = strings.Cut(name, "_PORT_")
	}
	return is && l.environ[service+"_SERVICE_HOST"] != ""
}

func didYouMean(nearest string) string {
	if nearest == "" {
		return ""
	}
	return "; did you mean " + nearest + "?"
}

// isVariable reports whether a name is the variable of a setting.
func isVariable(name string) bool {
	return slices.ContainsFunc(List, func(s Setting) bool { return slices.Contains(s.Variables(), name) })
}

// variable returns the value of a variable. A secret that is unset or empty is read from the file that NAME_FILE names, unless that is a
// setting of its own.
func (l *loading) variable(s *Setting, name string) (string, bool, error) {
	value, ok := l.environ[name]
	file := l.environ[name+"_FILE"]
	if value != "" || file == "" || !s.Secret || isVariable(name+"_FILE") {
		return value, ok, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", false, &ParseError{name + "_FILE", err.Error()}
	}
	value = strings.TrimRight(string(plaintext.Of(text)), "\r\n")
	if value == "" && s.Default != "" && !l.partial { // otherwise the well-known default would apply
		return "", false, &ParseError{name + "_FILE", file + " is empty"}
	}
	return value, true, nil
}

// putWhole records the value of a variable or flag.
func (l *loading) putWhole(s *Setting, value, where string, from origin) error {
	value, err := l.expandWholeValue(value)
	switch {
	case err != nil && l.partial:
		return nil
	case err != nil:
		return &ParseError{where, err.Error()}
	}
	return l.put(s, s.Name, value, where, from)
}

// put validates and records a value. An encrypted value is validated later.
func (l *loading) put(s *Setting, key, value, where string, from origin) error {
	if strings.HasPrefix(value, encrypted) {
		l.values.set[key] = Value{Key: key, Text: value, Where: where, Setting: s, from: from}
		return nil
	}
	if other, is := s.Means[value]; is {
		value = other
	}
	if err := s.check(value); err != nil && (value != "" || s.Kind != Addresses && s.Kind != Networks) {
		shown := fmt.Sprintf("%q", value)
		if s.Secret {
			shown = "the value"
		}
		return &ParseError{where, fmt.Sprintf("%s: %s %s", key, shown, err)}
	}
	if old := l.values.set[key]; key == "data_dir" && old.from == fromFile && from != fromFile && filepath.Clean(old.Text) != filepath.Clean(value) {
		l.warn("%s: data_dir = %s has no effect: %s puts the data in %s", old.Where, old.Text, where, value) // a service's flag is easily overlooked
	}
	l.values.set[key] = Value{Key: key, Text: value, Where: where, Setting: s, from: from}
	return nil
}

func (l *loading) warn(format string, args ...any) {
	l.values.Warnings = append(l.values.Warnings, fmt.Sprintf(format, args...))
}
