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

// definitionsMax is the largest file there may be. Bytes.
const definitionsMax = 256 << 20

// readDefinitions reads the file: the body, or a part named file of a form. A form may name it in a field of its own.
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

// formFile returns the part of a form that is called file.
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

// imported is a list of a file: what each of its objects has to have, and how one is taken.
type imported struct {
	list    string
	inVHost bool // its objects are in a vhost, and may be imported into a single one
	needed  []string
	take    func(q *importing, o api.Object, needed []string) error
}

// allImported are the lists in the order in which they are taken: what is named in an object has to be there.
var allImported = []imported{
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

func (q *request) importAll() (*api.Answer, error) { return q.take("") }

// importVHost imports into one vhost: objects need not name it, and if they do it does not count.
func (q *request) importVHost() (*api.Answer, error) {
	if q.Catalog.VHost(q.Values["vhost"]) == nil {
		return nil, api.ErrNoVHost
	}
	return q.take(q.Values["vhost"])
}

// take imports what is in the file, or what of it can be in a vhost if one is given.
func (q *request) take(vhost string) (*api.Answer, error) {
	q.Actor = importer{auth.System, q.Principal.Name()}
	d, err := q.readDefinitions()
	if err != nil {
		return nil, err
	}
	if err := q.Editor.CatchUp(q.Context()); err != nil { // what is there is skipped
		return nil, err
	}
	q.nameUnknown(d)
	work := &importing{request: q, before: q.Editor.Catalog()}
	for _, of := range allImported {
		if vhost != "" && !of.inVHost {
			continue
		}
		if of.list == "queues" {
			if err := work.putEarlyPolicies(); err != nil {
				return nil, err
			}
		}
		if err := work.takeList(d, of, vhost); err != nil {
			return nil, err
		}
	}
	return api.Done(q.Editor.PutPolicies(q.Context(), work.policies))
}

// takeList takes the objects of one list.
func (q *importing) takeList(d definitions, of imported, vhost string) error {
	objects, err := d.objects(of.list)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if vhost != "" {
			o["vhost"] = vhost
		}
	}
	take := q.takeInOrder
	if q.Editor.Shared && slices.Contains([]string{"queues", "exchanges", "bindings"}, of.list) {
		take = q.takeInLanes
	}
	if i, err := take(of, objects); err != nil {
		return located(inTerms(err, objects[i]), d, of.list, i)
	}
	return nil
}

// takeInOrder takes objects up to the first that is refused, and gives its index.
func (q *importing) takeInOrder(of imported, objects []api.Object) (refused int, err error) {
	for _, i := range byPriority(objects) {
		if err := of.takeOne(q, objects[i]); err != nil {
			return i, err
		}
	}
	return 0, nil
}

func (of *imported) takeOne(q *importing, o api.Object) error {
	words, err := texts(o, of.needed, func(key string) any { return "{badkey," + key + "}" })
	if err != nil {
		return err
	}
	return of.take(q, o, words)
}

// byPriority returns the indexes of a list's objects in the order in which they are taken: policies from the highest priority down. Where they
// are too many for one transaction, an early one would drop messages of a queue that a later one is meant for.
func byPriority(objects []api.Object) []int {
	order, priorities := make([]int, len(objects)), make([]float64, len(objects))
	for i, o := range objects {
		if o["component"] == topology.ComponentOperator {
			o, _ = o["value"].(api.Object)
		}
		number, _ := o["priority"].(json.Number)
		order[i] = i
		priorities[i], _ = number.Float64() // none is 0
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(priorities[b], priorities[a]) })
	return order
}

// nameUnknown says which lists of a file nothing here takes. RabbitMQ passes over them, too; their names may be misspelt.
func (q *request) nameUnknown(d definitions) {
	for _, name := range slices.Sorted(maps.Keys(d.lists)) {
		known := slices.ContainsFunc(allImported, func(of imported) bool { return of.list == name })
		if !known && d.lists[name][0] == '[' {
			q.Logger.Warn().Str("list", name).Msg("a list of the definitions is not known, and is left out")
		}
	}
}

// located adds to a refusal where the element stands that it is about.
func located(err error, d definitions, list string, index int) error {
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

// inTerms is what is wrong with a definition, as RabbitMQ tells it: in Erlang's terms.
func inTerms(err error, o api.Object) error {
	var pattern *pattern.Error
	var refusal *protocol.Error
	var f *api.Failure
	switch {
	case errors.Is(err, topology.ErrNoVHost):
		return api.BadRequest(fmt.Sprintf("Please create virtual host \"%v\" prior to importing definitions.", o["vhost"]))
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
		return api.BadRequest(refusal.Text + where(o))
	case errors.As(err, &refusal) && refusal.Code == protocol.CodePreconditionFailed:
		return api.BadRequest("precondition_failed: " + refusal.Text)
	case errors.As(err, &refusal) && !topology.Unavailable(refusal):
		return api.BadRequest(refusal.Text)
	}
	return err
}

// asTerm makes a reason that is a list an Erlang tuple.
func asTerm(f *api.Failure) *api.Failure {
	parts, isList := f.Reason.([]any)
	if !isList || len(parts) != 2 {
		return f
	}
	return api.BadRequest(fmt.Sprintf("{%v,%s}", parts[0], erlang.Term(parts[1])))
}

// where adds which parameter or policy a fault is in.
func where(o api.Object) string {
	if o["component"] != nil {
		return fmt.Sprintf(" (vhost: \"%v\" / component: \"%v\" / key: \"%v\")", o["vhost"], o["component"], o["name"])
	}
	return fmt.Sprintf(" (vhost: \"%v\" key: \"%v\")", o["vhost"], o["name"])
}

// importer is whom imported objects are declared by: the user who imports, who may declare everything.
type importer struct {
	topology.Actor
	name string
}

// Name implements topology.Actor.
func (i importer) Name() string { return i.name }

// importUser leaves a protected user as it is: an export has such users too, and has to come back.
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
		err = q.Editor.ReplaceVHostLimits(q.Context(), w[0], limits)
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
	if check.Moves(w[1]) {
		q.Logger.Warn().Str("vhost", check.Shortened(w[0])).Str("component", w[1]).Str("name", check.Shortened(w[2])).
			Msg("the definitions have a parameter that is kept and moves nothing: Warren has no shovels and no federation")
	}
	_, err := q.setParameter(w[0], w[1], w[2], o["value"])
	return err
}

// importGlobal skips what belongs to the cluster that the file comes from.
func (q *request) importGlobal(o api.Object, w []string) error {
	if w[0] == topology.ClusterID || w[0] == topology.ImportedMark {
		return nil
	}
	_, err := q.Editor.PutGlobal(q.Context(), w[0], o["value"])
	return err
}

// cutKey shortens the routing key for dead letters in a policy or in arguments. Older versions took keys that no client could be told, and a
// broker that imports its definitions at each start has to start.
func (q *request) cutKey(settings any, name string) {
	of, _ := settings.(api.Object)
	key, _ := of[name].(string)
	if short := check.Shortened(key); short != key {
		of[name] = short
		q.Logger.Warn().Str("setting", name).Str("key", short).Msg("a routing key in the definitions has more than 255 octets, and is cut")
	}
}

// importQueue leaves a queue that is there as it is, and those alone that only the broker names.
func (q *request) importQueue(o api.Object, w []string) error {
	q.Catalog = q.Editor.Catalog()
	if q.Catalog.VHost(w[0]) == nil {
		return topology.ErrNoVHost
	} else if strings.HasPrefix(w[1], "amq.") {
		return nil
	} else if has, err := q.Editor.HasQueue(q.Context(), w[0], w[1]); has || err != nil {
		return err
	}
	if w[1] == "" { // each import would make another
		q.Logger.Warn().Str("vhost", w[0]).Msg("a queue of the definitions has no name, and is left out")
		return nil
	}
	lasting(o)
	delete(o, "node") // of a list of queues: where it was
	q.cutKey(o["arguments"], "x-dead-letter-routing-key")
	_, err := q.queues.Declare(q.Request, w[0], w[1], o)
	if check.IsDeprecated(err) { // as in RabbitMQ the rest does not depend on it
		q.Logger.Warn().Str("vhost", w[0]).Str("queue", w[1]).Err(err).Msg("a queue of the definitions is left out")
		return nil
	}
	return err
}

// lasting lets what does not say otherwise survive a restart.
func lasting(o api.Object) {
	if o["durable"] == nil {
		o["durable"] = true
	}
}

// importExchange does the same for exchanges.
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
	lasting(o)
	_, err := q.declareExchange(w[0], w[1], o)
	return err
}

// importBinding makes a binding. Those of the default exchange are there by themselves.
func (q *request) importBinding(o api.Object, w []string) error {
	if w[1] == "" {
		return nil
	}
	v := q.Editor.Catalog().VHost(w[0])
	if v != nil && w[3] == "queue" && strings.HasPrefix(w[2], "amq.") && v.Queue(w[2]) == nil {
		q.Logger.Warn().Str("vhost", w[0]).Str("queue", w[2]).Msg("a binding of the definitions leads to a queue that a broker has named, and is left out")
		return nil
	}
	if err := ends(v, w); err != nil {
		return err
	}
	_, err := q.makeBinding(w[0], o)
	return err
}

// ends demands that both ends of a binding are there: vhost, source, destination, and its kind. v may be nil.
func ends(v *topology.VHost, w []string) error {
	var absent []string
	lack := func(kind, name string) {
		absent = append(absent, fmt.Sprintf("{not_found,{resource,%s,%s,%s}}", erlang.Term(w[0]), kind, erlang.Term(name)))
	}
	if v.Exchange(w[1]) == nil {
		lack("exchange", w[1])
	}
	switch {
	case w[3] == "exchange" && v.Exchange(w[2]) == nil:
		lack("exchange", w[2])
	case w[3] == "queue" && v.Queue(w[2]) == nil:
		lack("queue", w[2])
	case w[3] != "queue" && w[3] != "exchange":
		return api.BadRequest("a binding leads to a queue or an exchange")
	}
	if len(absent) == 0 {
		return nil
	}
	const head = "{resources_missing,["
	line := head + strings.Join(absent, ",") + "]}"
	switch {
	case len(line) <= erlang.Columns:
	case len(head+absent[0]) < erlang.Columns:
		line = head + strings.Join(absent, ",\n"+strings.Repeat(" ", len(head))) + "]}"
	default:
		line = "{resources_missing,\n    [" + strings.Join(absent, ",\n     ") + "]}"
	}
	return api.BadRequest(line)
}

// Definitions are files that people edit: what is wrong with one is said with its place.

// lineOf is where something stands in a text, as people count.
func lineOf(data []byte, offset int64) string {
	before := data[:min(max(offset, 0), int64(len(data)))]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Sprintf("line %d, column %d", line, column)
}

// unreadable says why a file is no JSON, and where.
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

// placeOf finds an element of a list in a file that was read before, or with index -1 the list; "" if it is not there.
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
