package ctl

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// admin is an invocation of rabbitmqadmin in the v1 grammar: options, a verb, a noun, and key=value pairs. toV1 translates the v2 grammar into it.
type admin struct {
	Invocation
	client     *client
	vhost      string // "": none was given
	typedVHost string // the same, unless it is from the environment or the config file
	ownVHost   string // the default of commands that need one vhost
	depth      int    // how many levels of fields a list shows; 0: its usual columns
	format     string
	query      url.Values // of lists
	quiet      bool
	values     map[string]string
	names      []string // arguments that are not key=value
}

// adminFlags maps every name of the options that take a value to the canonical name.
var adminFlags = map[string]string{
	"-H": "host", "--host": "host", "-P": "port", "--port": "port", "-V": "vhost", "--vhost": "vhost", "-u": "username", "--username": "username",
	"-p": "password", "--password": "password", "--pass": "password", "-U": "base-uri", "--base-uri": "base-uri", "-f": "format", "--format": "format",
	"-c": "config", "--config": "config", "-N": "node", "--node": "node", "--path-prefix": "path-prefix", "--request-timeout": "timeout",
	"-t": "timeout", "--timeout": "timeout", "--table-style": "table-style", "-d": "depth", "--depth": "depth", "-S": "sort", "--sort": "sort",
	"--ssl-ca-cert-file": "ca", "--ssl-cert-file": "cert", "--ssl-key-file": "key",
	"--tls-ca-cert-file": "ca", "--tls-cert-file": "cert", "--tls-key-file": "key", "--hostname": "host",
}

// adminSwitches does the same for the options without a value.
var adminSwitches = map[string]string{
	"-q": "quiet", "--quiet": "quiet", "--non-interactive": "non-interactive", "-s": "ssl", "--ssl": "ssl", "--tls": "ssl", "-k": "ssl-insecure", "--ssl-insecure": "ssl-insecure",
	"-R": "sort-reverse", "--sort-reverse": "sort-reverse", "--ssl-disable-hostname-verification": "ssl-insecure", "-h": "help", "--help": "help", "--version": "version",
	"--use-tls": "ssl", "--insecure": "ssl-insecure", "-v": "verbose", "--verbose": "verbose",
}

const adminHelp = `Usage: rabbitmqadmin [options] subcommand

  declare, delete   exchange, queue, binding, vhost, user, permission, parameter, policy, operator_policy, vhost_limit: key=value ...
  list              queues, exchanges, bindings, connections, channels, consumers, users, vhosts, permissions, policies, ... [column ...]
  show overview     [column ...]
  close connection  name=...
  purge queue       name=...
  publish           routing_key=... [exchange=amq.default] [payload=...] [properties={}] [payload_encoding=string]
  get               queue=... [count=1] [ackmode=ack_requeue_true] [encoding=auto]
  export, import    FILE

  -H HOST -P PORT -u USER -p PASSWORD -V VHOST  -s TLS  -k any certificate  -U http://host:port  -q quiet  -t SECONDS to wait
  -c FILE -N SECTION  -f table|tsv|long|raw_json|pretty_json|bash  -S COLUMN to sort by  -R in reverse  -d DEPTH of fields

The grammar of the second version is taken, too: declare queue --name NAME --type quorum, queues list, get messages --queue NAME,
health_check local_alarms, feature_flags enable_all, users permissions
`

func runAdmin(i Invocation) int {
	a := &admin{Invocation: i, values: map[string]string{}, query: url.Values{}, format: "table"}
	args, untranslated := toV1(withUsername(i.Args))
	flags, rest, err := adminOptions(args)
	if err = cmp.Or(untranslated, err); err == nil && flags["help"] == "" && flags["version"] == "" && len(rest) > 0 {
		if err = a.connect(flags); err == nil {
			err = a.run(rest)
		}
	}
	var wrong adminUsage
	switch {
	case errors.As(err, &wrong):
		fmt.Fprintf(i.Stderr, "\nERROR: %s\n\nrabbitmqadmin --help for help\n\n", err)
		return 1
	case err != nil:
		_ = printProse(i.Stderr, "*** "+err.Error())
		return 1
	case flags["version"] != "":
		fmt.Fprintln(i.Stdout, "rabbitmqadmin", i.Compatible, "of", i.Version)
	case flags["help"] != "" || len(rest) > 0 && rest[0] == "help":
		fmt.Fprint(i.Stdout, adminHelp)
	case len(rest) == 0:
		fmt.Fprint(i.Stderr, adminHelp)
		return 1
	}
	return 0
}

func adminOptions(args []string) (flags map[string]string, rest []string, err error) {
	flags = map[string]string{}
	for len(args) > 0 {
		text := args[0]
		args = args[1:]
		name, value, assigned := strings.Cut(text, "=")
		switch {
		case adminSwitches[text] != "":
			flags[adminSwitches[text]] = "true"
		case adminFlags[name] != "" && strings.HasPrefix(text, "--") && assigned:
			flags[adminFlags[name]] = value
		case adminFlags[text] != "":
			if len(args) == 0 {
				return nil, nil, usage("option %s wants a value", text)
			}
			flags[adminFlags[text]], args = args[0], args[1:]
		case len(name) > 2 && adminFlags[text[:2]] != "": // such as -uguest
			flags[adminFlags[text[:2]]] = text[2:]
		case strings.HasPrefix(text, "-") && text != "-" && !strings.Contains(text, "="):
			return nil, nil, usage("no such option: %s", text)
		default:
			rest = append(rest, text)
		}
	}
	if slices.Contains(rest, "vhost=") {
		flags["vhost"] = ""
	}
	for _, name := range []string{"vhost", "host", "port", "base-uri", "config", "node"} {
		if value, given := flags[name]; given && value == "" { // typically an unset shell variable
			return nil, nil, usage("the %s is empty: give one, or leave it out", name)
		}
	}
	return flags, rest, nil
}

// adminUsage is an error in the command line.
type adminUsage string

func (u adminUsage) Error() string { return string(u) }

func usage(format string, args ...any) error { return adminUsage(fmt.Sprintf(format, args...)) }

// adminTimeout is the request timeout if --timeout is not given.
const adminTimeout = 2 * time.Minute

// connect applies the options, including those in the environment and the config file, and creates the client.
func (a *admin) connect(flags map[string]string) error {
	a.typedVHost = flags["vhost"]
	fillOptions(flags, adminVariables, func(name string) string { return a.Getenv("RABBITMQADMIN_" + name) })
	if err := a.configure(flags); err != nil {
		return err
	}
	a.vhost, a.ownVHost, a.quiet = flags["vhost"], flags["declare-vhost"], flags["quiet"] != ""
	a.depth, _ = strconv.Atoi(flags["depth"]) // 0 if it is no number
	if flags["sort"] != "" {
		a.query = url.Values{"sort": {flags["sort"]}, "sort_reverse": {cmp.Or(flags["sort-reverse"], "false")}}
	}
	if f := flags["format"]; f != "" {
		a.format = f
	} else if flags["non-interactive"] != "" {
		a.format = "tsv"
	}
	if !slices.Contains(adminFormats, a.format) { // fail before get removes messages that could not be shown
		return usage("Format %q not recognised", a.format)
	}
	timeout, err := readTimeout(cmp.Or(flags["timeout"], "0"))
	if err != nil {
		return usage("%v", err)
	}
	return a.reach(flags, cmp.Or(duration(timeout), adminTimeout))
}

// adminFormats are what --format takes.
var adminFormats = []string{"table", "tsv", "long", "kvp", "bash", "raw_json", "pretty_json"}

// reach creates the client for the broker that the options specify. If they specify none, it uses the local broker's socket, if that exists.
func (a *admin) reach(flags map[string]string, timeout time.Duration) error {
	named := slices.ContainsFunc([]string{"host", "port", "username", "password", "base-uri", "ssl"}, func(f string) bool { return flags[f] != "" })
	if !named && a.environmentURL() == "" && a.Socket != "" {
		if _, err := os.Stat(a.Socket); err == nil || a.Local {
			a.client = socketClient(a.Socket, timeout)
			return nil
		}
	}
	base := flags["base-uri"]
	onlyCredentials := flags["host"]+flags["port"]+flags["ssl"]+flags["config"]+flags["node"] == ""
	if base == "" && (!named || onlyCredentials) {
		base = a.environmentURL()
	}
	u, err := adminURL(base, flags)
	if err != nil {
		return err
	}
	if flags["username"] != "" || flags["password"] != "" {
		u.User = url.UserPassword(cmp.Or(flags["username"], u.User.Username(), "guest"), cmp.Or(flags["password"], "guest"))
	}
	a.client, err = newClient(u.String(), timeout, flags)
	return err
}

// adminURL completes a base URI, which may be empty, from the options.
func adminURL(base string, flags map[string]string) (*url.URL, error) {
	u, err := url.Parse(base)
	switch {
	case err != nil || base != "" && u.Host == "":
		return nil, errAddress
	case base == "":
		u.Scheme, u.Host = "http", net.JoinHostPort(cmp.Or(strings.Trim(flags["host"], "[]"), "localhost"), cmp.Or(flags["port"], "15672"))
	case u.Port() == "" && flags["port"] != "":
		u.Host += ":" + flags["port"]
	}
	if flags["ssl"] != "" {
		u.Scheme = "https"
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = strings.TrimSuffix("/"+strings.Trim(flags["path-prefix"], "/"), "/api") // v2's prefix includes it
	}
	return u, nil
}

// run executes the verb and the noun.
func (a *admin) run(args []string) error {
	if line := asCommand(args); line != nil {
		a.take(args[2:])
		if err := a.checkAlias(args[0] + " " + args[1]); err != nil {
			return err
		}
		return a.explain(a.command(line))
	}
	verb := args[0]
	args = args[1:]
	nouns := map[string]func(string) error{"declare": a.declare, "delete": a.remove, "list": a.list, "show": a.show, "close": a.close, "purge": a.purge}
	alone := map[string]func() error{"publish": a.publish, "get": a.get, "export": a.export, "import": a.load}
	if whole, is := strings.CutSuffix(verb, ofCluster); is {
		verb, a.vhost = whole, a.typedVHost
	} else if part, is := strings.CutSuffix(verb, ofVHost); is {
		verb, a.vhost = part, a.host()
	}
	if do := alone[verb]; do != nil {
		a.take(args)
		return a.explain(do())
	}
	do := nouns[verb]
	if do == nil {
		if verb == "help" {
			return nil
		}
		return usage("Subcommand %q not recognised.", verb)
	}
	if len(args) == 0 {
		return usage("%s what?", verb)
	}
	a.take(args[1:])
	if err := a.checkWords(); err != nil && verb != "list" && verb != "show" { // their words are columns
		return err
	}
	return a.explain(do(args[0]))
}

func (a *admin) take(args []string) {
	for _, arg := range args {
		if key, value, found := strings.Cut(arg, "="); found {
			a.values[key] = value
		} else {
			a.names = append(a.names, arg)
		}
	}
	a.vhost = cmp.Or(a.values["vhost"], a.vhost)
}

// checkWords rejects arguments that are neither key=value nor one of the columns. They are typically the rest of an unquoted name, whose
// first word may name another object.
func (a *admin) checkWords(columns ...string) error {
	for _, word := range a.names {
		if column, _, _ := strings.Cut(word, "."); word != "" && !slices.Contains(columns, column) {
			return usage("Argument %q not in the name=value format", word)
		}
	}
	return nil
}

// explain rewords an error as rabbitmqadmin does.
func (a *admin) explain(err error) error {
	var r *refusal
	var f *failure
	switch {
	case errors.As(err, &r) && r.status == http.StatusNotFound:
		return fmt.Errorf("Not found: %s", cmp.Or(r.reason, "there is no such object")) //nolint:staticcheck // RabbitMQ's words
	case errors.As(err, &r):
		return fmt.Errorf("%s: %s", cmp.Or(r.title, "bad_request"), r.Error())
	case errors.As(err, &f) && f.code == exitData:
		return fmt.Errorf("Access refused: %s", f.text) //nolint:staticcheck // RabbitMQ's words
	}
	return err
}

// done prints a success message if err is nil, and returns err.
func (a *admin) done(err error, format string, args ...any) error {
	if err == nil && !a.quiet {
		fmt.Fprintf(a.Stdout, format+"\n", args...)
	}
	return err
}

// want returns the values of required keys.
func (a *admin) want(keys ...string) ([]string, error) {
	list := make([]string, len(keys))
	for i, key := range keys {
		value, given := a.values[key]
		if !given || value == "" && (key == "name" || key == "queue") {
			return nil, usage("mandatory argument %q is required", key)
		}
		list[i] = value
	}
	return list, nil
}

// only rejects all keys but these and the vhost: ignoring a misspelt key would do something other than intended.
func (a *admin) only(keys ...string) error {
	for _, key := range sorted(a.values) {
		if key != "vhost" && !slices.Contains(keys, key) {
			return usage("Argument %q not recognised", key)
		}
	}
	return nil
}

// takes returns the values of the required keys (must), and rejects all other keys except the optional ones (may). Both lists are separated by spaces.
func (a *admin) takes(must, may string) ([]string, error) {
	if err := a.only(strings.Fields(must + " " + may)...); err != nil {
		return nil, err
	}
	return a.want(strings.Fields(must)...)
}

// host returns the selected vhost.
func (a *admin) host() string { return cmp.Or(a.vhost, a.ownVHost, "/") }

func (a *admin) publish() error {
	v, err := a.takes("routing_key", "exchange payload properties payload_encoding")
	if err := cmp.Or(err, a.checkWords()); err != nil {
		return err
	}
	payload, given := a.values["payload"]
	if !given {
		text, err := io.ReadAll(a.Stdin)
		if err != nil {
			return err
		}
		payload = string(text)
	}
	encoding := cmp.Or(a.values["payload_encoding"], "string")
	if encoding == "string" && !utf8.ValidString(payload) { // JSON encoding would replace invalid UTF-8
		payload, encoding = base64.StdEncoding.EncodeToString([]byte(payload)), "base64"
	}
	properties, err := decoded(cmp.Or(a.values["properties"], "{}"))
	if err != nil {
		return err
	}
	var answer struct{ Routed bool }
	err = a.client.do(http.MethodPost, api("exchanges", a.host(), cmp.Or(a.values["exchange"], "amq.default"), "publish"), object{
		"routing_key": v[0], "payload": payload, "properties": properties, "payload_encoding": encoding,
	}, &answer)
	if answer.Routed {
		return a.done(err, "Message published")
	}
	return a.done(err, "Message published but NOT routed")
}

func (a *admin) get() error {
	columns := []string{"routing_key", "exchange", "message_count", "payload", "payload_bytes", "payload_encoding", "properties", "redelivered"}
	v, err := a.takes("queue", "count ackmode encoding payload_file")
	if err := cmp.Or(err, a.checkWords(columns...)); err != nil {
		return err
	}
	count := cmp.Or(a.values["count"], "1")
	take := func(into any) error {
		return a.client.do(http.MethodPost, api("queues", a.host(), v[0], "get"), object{
			"count": json.Number(count), "ackmode": cmp.Or(a.values["ackmode"], "ack_requeue_true"), "encoding": cmp.Or(a.values["encoding"], "auto"),
		}, into)
	}
	if file := a.values["payload_file"]; file != "" {
		if count != "1" {
			return usage("Cannot get multiple messages using payload_file")
		}
		return writeFile(file, 0o600, func(w io.Writer) error { return writePayload(w, take) })
	}
	var rows []object
	if err := take(&rows); err != nil {
		return err
	}
	return a.display(rows, columns)
}

// writePayload fetches a message, and writes its body as it was published.
func writePayload(w io.Writer, take func(into any) error) error {
	var got []messageOf
	if err := take(&got); err != nil {
		return err
	}
	if len(got) == 0 {
		return errors.New("the queue is empty")
	}
	var body io.Reader = strings.NewReader(got[0].Payload)
	if got[0].Encoding == "base64" {
		body = base64.NewDecoder(base64.StdEncoding, body)
	}
	_, err := io.Copy(w, body)
	return err
}

func (a *admin) export() error {
	if err := a.only("stdout"); err != nil {
		return err
	}
	if len(a.names) != 1 {
		return errors.New("export wants a file")
	}
	var raw json.RawMessage
	if err := a.client.get(a.definitions(), &raw); err != nil {
		return err
	}
	if a.names[0] == "-" {
		_, err := fmt.Fprintf(a.Stdout, "%s\n", raw)
		return err
	}
	err := writeFile(a.names[0], 0o600, content(raw))
	return a.done(err, "Exported definitions for %s to %q", a.where(), a.names[0])
}

// definitions returns the API path for the vhost's definitions, or for all definitions if no vhost is given.
func (a *admin) definitions() string {
	if a.vhost == "" {
		return api("definitions")
	}
	return api("definitions", a.vhost)
}

func (a *admin) where() string {
	if a.client.local {
		return "localhost"
	}
	return strings.TrimPrefix(strings.TrimPrefix(a.client.base, "http://"), "https://")
}

// read returns the content of a file, or of the standard input.
func (i *Invocation) read(name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(i.Stdin)
	}
	return os.ReadFile(name)
}

func (a *admin) load() error {
	if err := a.only("stdin"); err != nil {
		return err
	}
	if len(a.names) != 1 {
		return errors.New("import wants a file")
	}
	text, err := a.read(a.names[0])
	if err != nil {
		return err
	}

	err = a.client.do(http.MethodPost, a.definitions(), text, nil)
	return a.done(err, "Uploaded definitions from %q to %s. The import process may take some time. Consult server logs to track progress.", a.where(), a.names[0])
}
