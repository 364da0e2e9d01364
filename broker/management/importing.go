package management

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// definitionsMax is the maximum size of a definitions file, in bytes.
const definitionsMax = 256 << 20

// readDefinitions reads the definitions file from a JSON body, or from the part named "file" of a multipart form.
func (q *request) readDefinitions() (d definitions, err error) {
	data, err := q.Raw(definitionsMax)
	if err != nil {
		return d, err
	}
	kind, parameters, err := mime.ParseMediaType(q.HTTP.Header.Get("Content-Type"))
	switch {
	case err == nil && kind == "multipart/form-data":
		if data, err = formFile(data, parameters["boundary"]); err != nil {
			return d, errUnreadable
		}
	case err != nil || kind != "application/json":
		return d, &api.Failure{Status: http.StatusUnsupportedMediaType}
	}
	d.file = plaintext.Of(data)
	if err := json.Unmarshal(d.file, &d.lists); err != nil || d.lists == nil || !utf8.Valid(d.file) {
		return d, unreadable(d.file, err)
	}
	return d, nil
}

// formFile returns the part named "file" of a multipart form.
func formFile(data []byte, boundary string) ([]byte, error) {
	r := multipart.NewReader(bytes.NewReader(data), boundary)
	for {
		part, err := r.NextPart()
		if err != nil {
			return nil, err
		}
		if part.FormName() == "file" {
			return io.ReadAll(part)
		}
	}
}

// listSpec describes one list of a definitions file: the keys its objects require, and how to import one.
type listSpec struct {
	list    string
	inVHost bool // its objects belong to a vhost, so a single-vhost import includes it
	needed  []string
	take    func(q *importing, o api.Object, needed []string) error
}

// importOrder has the lists in the order of import: whatever an object refers to must exist already.
var importOrder = []listSpec{
	{"users", false, []string{"name"}, (*importing).importUser},
	{"vhosts", false, []string{"name"}, (*importing).importOneVHost},
	{"permissions", false, []string{"vhost", "user", "configure", "write", "read"}, (*importing).importPermission},
	{"parameters", true, []string{"vhost", "component", "name"}, (*importing).importParameter},
	{"global_parameters", false, []string{"name"}, (*importing).importGlobal},
	{"policies", true, []string{"vhost", "name"}, (*importing).importPolicy},
	{ownPolicies, true, []string{"vhost", "name"}, (*importing).importOwnPolicy},
	{"queues", true, []string{"vhost", "name"}, (*importing).importQueue},
	{"exchanges", true, []string{"vhost", "name"}, (*importing).importExchange},
	{"topic_permissions", false, []string{"vhost", "user", "exchange", "write", "read"}, (*importing).importTopicPermission},
	{ownTopicPermissions, false, []string{"vhost", "user", "exchange", "write", "read"}, (*importing).importOwnTopicPermission},
	{ownUserLimits, false, []string{"user"}, (*importing).importUserLimits},
	{ownVHostLimits, true, []string{"vhost"}, (*importing).importVHostLimits},
	{"bindings", true, []string{"vhost", "source", "destination", "destination_type"}, (*importing).importBinding},
}

func (q *request) importAll() (*api.Answer, error) { return q.runImport("") }

// importVHost imports into one vhost. Any vhost named in the objects is ignored.
func (q *request) importVHost() (*api.Answer, error) {
	if q.Catalog.VHost(q.Values["vhost"]) == nil {
		return nil, api.ErrNoVHost
	}
	return q.runImport(q.Values["vhost"])
}

// runImport imports the file. If vhost is not empty, it imports only the per-vhost lists, into that vhost.
func (q *request) runImport(vhost string) (*api.Answer, error) {
	by := importer{auth.System, q.Principal.Name(), map[policyName]bool{}}
	q.Actor = by
	d, err := q.readDefinitions()
	if err != nil {
		return nil, err
	}
	if err := q.Editor.CatchUp(q.Context()); err != nil { // existing objects are skipped
		return nil, err
	}
	q.warnUnknownLists(d)
	work := &importing{request: q, by: by, before: q.Editor.Catalog()}
	for _, of := range importOrder {
		if vhost != "" && !of.inVHost {
			continue
		}
		if of.list == "queues" {
			if err := work.putEarlyPolicies(); err != nil {
				return nil, err
			}
		}
		if err := work.importList(d, of, vhost); err != nil {
			return nil, err
		}
	}
	return api.Done(q.Editor.PutPolicies(q.Context(), work.policies))
}

// importList imports the objects of one list.
func (q *importing) importList(d definitions, of listSpec, vhost string) error {
	objects, err := d.objects(of.list)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if vhost != "" {
			o["vhost"] = vhost
		}
	}
	take := q.importInOrder
	if q.Editor.Shared && slices.Contains([]string{"queues", "exchanges", "bindings"}, of.list) {
		take = q.importInLanes
	} else if q.Editor.Shared && slices.Contains([]string{"users", "vhosts", "permissions"}, of.list) {
		take = q.importPipelined
	}
	if i, err := take(of, objects); err != nil {
		return withLocation(erlangError(err, objects[i]), d, of.list, i)
	}
	return nil
}

// importInOrder imports objects until one is rejected, and returns that object's index.
func (q *importing) importInOrder(of listSpec, objects []api.Object) (refused int, err error) {
	for _, i := range byPriority(objects) {
		if err := of.takeOne(q, objects[i]); err != nil {
			return i, err
		}
	}
	return 0, nil
}

func (of *listSpec) takeOne(q *importing, o api.Object) error {
	words, err := texts(o, of.needed, func(key string) any { return "{badkey," + key + "}" })
	if err != nil {
		return err
	}
	return of.take(q, o, words)
}

// byPriority returns the indexes of a list's objects in import order: policies by descending priority. Otherwise, if they need several
// transactions, a low-priority policy could drop messages of a queue that a later policy is meant to govern.
func byPriority(objects []api.Object) []int {
	order, priorities := make([]int, len(objects)), make([]float64, len(objects))
	for i, o := range objects {
		if o["component"] == topology.ComponentOperator {
			o, _ = o["value"].(api.Object)
		}
		number, _ := o["priority"].(json.Number)
		order[i] = i
		priorities[i], _ = number.Float64() // missing: 0
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(priorities[b], priorities[a]) })
	return order
}

// warnUnknownLists logs the lists of a file that are not imported, since their names may be misspelt. RabbitMQ ignores them too.
func (q *request) warnUnknownLists(d definitions) {
	for _, name := range slices.Sorted(maps.Keys(d.lists)) {
		known := slices.ContainsFunc(importOrder, func(of listSpec) bool { return of.list == name })
		if !known && d.lists[name][0] == '[' {
			q.Logger.Warn().Str("list", name).Msg("a list of the definitions is not known, and is left out")
		}
	}
}

// withLocation adds the position of the offending element in the file to a bad-request error.
func withLocation(err error, d definitions, list string, index int) error {
	f, is := errors.AsType[*api.Failure](err)
	if !is || f.Status != http.StatusBadRequest {
		return err
	}
	reason, fault := fmt.Sprint(f.Reason), ""
	if key, lacks := strings.CutPrefix(reason, "{badkey,"); lacks {
		fault = fmt.Sprintf(", has no text as its %q", strings.TrimSuffix(key, "}"))
	} else if reason == "null_not_allowed" {
		fault = ", has an argument that is null"
	}
	if reason = strings.TrimSpace(reason); strings.HasSuffix(reason, ".") {
		reason += " See"
	} else {
		reason += ":"
	}
	return api.BadRequest(fmt.Sprintf("%s the element at %s, in %s%s", reason, placeOf(d.file, list, index), list, fault))
}

// erlangError rewords an error in a definition as RabbitMQ reports it: as an Erlang term.
func erlangError(err error, o api.Object) error {
	var pattern *pattern.Error
	var refusal *protocol.Error
	var f *api.Failure
	switch {
	case errors.Is(err, topology.ErrNoVHost):
		return api.BadRequest(fmt.Sprintf("Please create virtual host \"%s\" prior to importing definitions.", api.Shown(o["vhost"])))
	case errors.Is(err, topology.ErrNoVHostOrUser):
		return api.BadRequest(fmt.Sprintf("{no_such_user,%s}", erlang.Term(o["user"])))
	case errors.Is(err, topology.ErrNoExchange):
		return api.BadRequest(fmt.Sprintf("{no_such_exchange,%s}", erlang.Term(o["exchange"])))
	case errors.As(err, &f):
		return asTerm(f)
	case errors.As(err, &pattern):
		reason, at := pattern.Describe()
		return api.BadRequest(fmt.Sprintf("{invalid_regexp,%q,{%q,%d}}", pattern.Pattern, reason, at))
	case errors.As(err, &refusal) && strings.HasPrefix(refusal.Text, "Validation failed"):
		return api.BadRequest(refusal.Text + errorContext(o))
	case errors.As(err, &refusal) && refusal.Code == protocol.CodePreconditionFailed:
		return api.BadRequest("precondition_failed: " + refusal.Text)
	case errors.As(err, &refusal) && !topology.Unavailable(refusal):
		return api.BadRequest(refusal.Text)
	}
	return err
}

// asTerm formats a reason that is a two-element list as an Erlang tuple.
func asTerm(f *api.Failure) *api.Failure {
	parts, isList := f.Reason.([]any)
	if !isList || len(parts) != 2 {
		return f
	}
	return api.BadRequest(fmt.Sprintf("{%v,%s}", parts[0], erlang.Term(parts[1])))
}

// errorContext returns a suffix that identifies the parameter or policy with the error.
func errorContext(o api.Object) string {
	if o["component"] != nil {
		return fmt.Sprintf(" (vhost: \"%s\" / component: \"%s\" / key: \"%s\")", api.Shown(o["vhost"]), api.Shown(o["component"]), api.Shown(o["name"]))
	}
	return fmt.Sprintf(" (vhost: \"%s\" key: \"%s\")", api.Shown(o["vhost"]), api.Shown(o["name"]))
}

// importer is the actor that declares imported objects. It has the importing user's name and may declare anything.
type importer struct {
	topology.Actor
	name     string
	policies map[policyName]bool // of the file
}

// Name implements topology.Actor.
func (i importer) Name() string { return i.name }

// Brings implements topology.Importer.
func (i importer) Brings(vhost, name string, operator bool) bool {
	return i.policies[policyName{vhost, name, operator}]
}

// importUser skips a protected user without an error: an export contains such users, and must be importable.
func (q *importing) importUser(o api.Object, w []string) error {
	if q.protectsIn(q.before, w[0]) {
		q.Logger.Warn().Str("user", w[0]).Msg("a user of the definitions has the tag protected here, and stays as it is")
		return nil
	}
	_, err := q.setUser(w[0], o)
	return err
}

func (q *request) importOneVHost(o api.Object, w []string) error {
	_, err := q.setVHost(w[0], o)
	if limits, isObject := o["limits"].(api.Object); err == nil && isObject && len(limits) > 0 {
		err = q.Editor.ImportVHostLimits(q.Context(), w[0], limits)
	}
	return err
}

func (q *request) importPermission(_ api.Object, w []string) error {
	_, err := q.Editor.PutPermission(q.Context(), w[0], w[1], w[2], w[3], w[4])
	return err
}

func (q *request) importTopicPermission(_ api.Object, w []string) error {
	_, err := q.Editor.PutTopicPermission(q.Context(), w[0], w[1], w[2], w[3], w[4])
	return err
}

func (q *importing) importParameter(o api.Object, w []string) error {
	if wish, isObject := o["value"].(api.Object); isObject && w[1] == topology.ComponentOperator {
		return q.planPolicy(w[0], w[2], true, wish)
	}
	if w[1] == topology.ComponentLimits && w[2] == limitsName {
		return q.Editor.ImportVHostLimits(q.Context(), w[0], o["value"])
	}
	if check.IsInertComponent(w[1]) {
		q.Logger.Warn().Str("vhost", check.Shortened(w[0])).Str("component", w[1]).Str("name", check.Shortened(w[2])).
			Msg("the definitions have a parameter that is kept and moves nothing: Warren has no shovels and no federation")
	}
	_, err := q.setParameter(w[0], w[1], w[2], o["value"])
	return err
}

// importGlobal skips the parameters that are specific to the cluster that exported the file.
func (q *request) importGlobal(o api.Object, w []string) error {
	if w[0] == topology.ClusterID || w[0] == topology.ImportedMark {
		return nil
	}
	_, err := q.Editor.PutGlobal(q.Context(), w[0], o["value"])
	return err
}

// truncateKey shortens the dead-letter routing key in a policy or in arguments. Older versions accepted keys too long to be sent to a
// client, and a broker that imports its definitions at every start must still start.
func (q *request) truncateKey(settings any, name string) {
	of, _ := settings.(api.Object)
	key, _ := of[name].(string)
	if short := check.Shortened(key); short != key {
		of[name] = short
		q.Logger.Warn().Str("setting", name).Str("key", short).Msg("a routing key in the definitions has more than 255 octets, and is cut")
	}
}

// importQueue skips existing queues and names reserved for the broker.
func (q *request) importQueue(o api.Object, w []string) error {
	q.Catalog = q.Editor.Catalog()
	if q.Catalog.VHost(w[0]) == nil {
		return topology.ErrNoVHost
	} else if strings.HasPrefix(w[1], "amq.") {
		return nil
	} else if has, err := q.Editor.HasQueue(q.Context(), w[0], w[1]); has || err != nil {
		return err
	}
	if w[1] == "" { // each import would create another
		q.Logger.Warn().Str("vhost", w[0]).Msg("a queue of the definitions has no name, and is left out")
		return nil
	}
	defaultFlags(o)
	delete(o, "node") // in a queue listing: the node it was on
	q.truncateKey(o["arguments"], "x-dead-letter-routing-key")
	_, err := q.queues.Declare(q.Request, w[0], w[1], o)
	if check.IsDeprecated(err) { // as in RabbitMQ, the import continues
		q.Logger.Warn().Str("vhost", w[0]).Str("queue", w[1]).Err(err).Msg("a queue of the definitions is left out")
		return nil
	}
	return err
}

// defaultFlags sets the flags that are missing or null: only durable is true by default.
func defaultFlags(o api.Object) {
	for _, flag := range []string{"durable", "auto_delete", "internal", "exclusive"} {
		if o[flag] == nil {
			o[flag] = flag == "durable"
		}
	}
}

// importExchange skips existing exchanges and names reserved for the broker.
func (q *request) importExchange(o api.Object, w []string) error {
	q.Catalog = q.Editor.Catalog()
	if q.Catalog.VHost(w[0]) == nil {
		return topology.ErrNoVHost
	} else if strings.HasPrefix(w[1], "amq.") {
		return nil
	} else if has, err := q.Editor.HasExchange(q.Context(), w[0], w[1]); has || err != nil {
		return err
	}
	if o["type"] == nil {
		return protocol.PreconditionFailed("invalid exchange type 'undefined'")
	}
	defaultFlags(o)
	_, err := q.declareExchange(w[0], w[1], o)
	return err
}

// People edit definitions files by hand, so errors include the position in the file.

// lineOf formats an offset as a line and a column, both counted from 1.
func lineOf(data []byte, offset int64) string {
	before := data[:min(max(offset, 0), int64(len(data)))]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Sprintf("line %d, column %d", line, column)
}

// unreadable returns an error that explains why a file is not valid JSON, and where.
func unreadable(data []byte, err error) error {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		at := max(syntax.Offset-1, 0)
		why := syntax.Error()
		if before := bytes.TrimRight(data[:min(at, int64(len(data)))], " \t\r\n"); bytes.HasSuffix(before, []byte(",")) && at < int64(len(data)) && (data[at] == ']' || data[at] == '}') {
			at, why = int64(len(before)-1), "there is a comma behind the last element"
		}
		return api.BadRequest(fmt.Sprintf("%v: %s: %s", errUnreadable.Reason, lineOf(data, at), why))
	case errors.As(err, &kind):
		return api.BadRequest(fmt.Sprintf("%v: definitions are an object, and this is not: %s", errUnreadable.Reason, kind.Value))
	case !utf8.Valid(data):
		at := strings.IndexRune(strings.ToValidUTF8(string(data), "\x00"), 0)
		return api.BadRequest(fmt.Sprintf("%v: %s: this is not UTF-8", errUnreadable.Reason, lineOf(data, int64(at))))
	}
	return errUnreadable
}

// placeOf returns the position of a list element, or with index -1 of the list, in a file that has been parsed before. It returns "" if
// there is no such element.
func placeOf(data []byte, list string, index int) string {
	d := json.NewDecoder(bytes.NewReader(data))
	if _, err := d.Token(); err != nil {
		return ""
	}
	for d.More() {
		key, err := d.Token()
		var skipped json.RawMessage
		if err != nil || key != list {
			if err = errors.Join(err, d.Decode(&skipped)); err != nil {
				return ""
			}
			continue
		}
		if index >= 0 {
			_, _ = d.Token() // the bracket
		}
		for range index {
			if err := d.Decode(&skipped); err != nil {
				return ""
			}
		}
		at := d.InputOffset()
		rest := data[at:]
		return lineOf(data, at+int64(len(rest)-len(bytes.TrimLeft(rest, " \t\r\n,:"))))
	}
	return ""
}
