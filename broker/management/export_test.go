package management

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/oplog"
)

// disk is a log in memory that can act as if its entries lay on a disk.
type disk struct {
	oplog.DirectHost
	oplog.Log
	// fault, once set, is called with each span that is read, and its bytes.
	fault atomic.Pointer[fault]
	// stalled, once set, takes the batches that are proposed, in place of the log.
	stalled chan oplog.Batch
}

func (d *disk) Propose(b oplog.Batch) error {
	if d.stalled != nil {
		d.stalled <- b
		return nil
	}
	return d.Log.Propose(b)
}

type fault func(s oplog.Span, data []byte) ([]byte, error)

func (d *disk) Open(id uint64, members []uint64, m oplog.Machine) (_ oplog.Log, err error) {
	d.Log, err = d.DirectHost.Open(id, members, m)
	return d, err
}

func (d *disk) Near(s oplog.Span) ([]byte, bool) {
	if d.fault.Load() != nil {
		return nil, false
	}
	return d.Log.Near(s)
}

func (d *disk) Reader() oplog.Reader {
	return func(s oplog.Span) ([]byte, int64, error) {
		read := make(chan []byte)
		if err := d.Do(func() { data, _ := d.Read(s); read <- data }); err != nil {
			return nil, 0, err
		}
		data, err := (*d.fault.Load())(s, <-read)
		return data, 0, err
	}
}

// exportWith exports five messages from a disk with a fault, which begins at the third of them.
func exportWith(t *testing.T, of func(*world) fault) reply {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.send(w.client("guest", "/"), "q", 5, nil)
	reads, faulty := 0, of(w)
	f := fault(func(s oplog.Span, data []byte) ([]byte, error) {
		if reads++; reads < 3 {
			return data, nil
		}
		return faulty(s, data)
	})
	w.disk.fault.Store(&f)
	return w.as("guest", "GET", "/queues/%2F/q/messages/export", "")
}

// TestAnExportGoesOnInACopyThatWasSentAnew: the entries of the copy before are gone, and the messages are not.
func TestAnExportGoesOnInACopyThatWasSentAnew(t *testing.T) {
	r := exportWith(t, func(*world) fault {
		replaced := false
		return func(_ oplog.Span, data []byte) ([]byte, error) {
			if !replaced {
				replaced = true
				return nil, oplog.ErrGone
			}
			return data, nil
		}
	})
	if lines := strings.Count(r.body, "\n") + 1; r.status != 200 || lines != 5 {
		t.Errorf("%d with %d messages", r.status, lines)
	}
}

// TestAnExportPassesOverWhatHasLeftTheQueue, and fails if it lacks anything else.
func TestAnExportPassesOverWhatHasLeftTheQueue(t *testing.T) {
	after := func(method, path string) func(*world) fault {
		return func(w *world) fault {
			return func(oplog.Span, []byte) ([]byte, error) {
				w.as("guest", method, path, "")
				_, err := group.Asked(t.Context(), w.groups.one, (*queue.Set).Entry) // it is applied by then
				w.must(err)
				return nil, oplog.ErrGone
			}
		}
	}
	always := func(err error) func(*world) fault {
		return func(*world) fault {
			return func(_ oplog.Span, data []byte) ([]byte, error) { return []byte(strings.Repeat("\xff", len(data))), err }
		}
	}
	givenUp := func(w *world) fault { // the queue is there again, and empty
		var era atomic.Uint64
		w.Nodes.Wanted = func() map[uint64]cluster.GroupWish { return map[uint64]cluster.GroupWish{1: {Era: era.Load()}} }
		purged := after("DELETE", "/queues/%2F/q/contents")(w)
		return func(s oplog.Span, data []byte) ([]byte, error) { era.Store(1); return purged(s, data) }
	}
	for name, c := range map[string]struct {
		fault  func(*world) fault
		status int
	}{
		"purged":           {after("DELETE", "/queues/%2F/q/contents"), 200},
		"deleted":          {after("DELETE", "/queues/%2F/q"), 404},
		"given up":         {givenUp, 409},
		"a missing entry":  {always(oplog.ErrGone), 500},
		"a damaged entry":  {always(oplog.ErrDamaged), 500},
		"a damaged record": {always(nil), 500},
	} {
		if r := exportWith(t, c.fault); r.status != c.status {
			t.Errorf("%s: %d, want %d", name, r.status, c.status)
		}
	}
}

// interrupted is a response that calls a function before each write.
type interrupted struct {
	http.ResponseWriter
	before func()
}

func (i interrupted) Write(b []byte) (int, error) {
	i.before()
	return i.ResponseWriter.Write(b)
}

// TestAnExportEndsWithItsUsersPermission, and its client sees that it is incomplete.
func TestAnExportEndsWithItsUsersPermission(t *testing.T) {
	const messages = 6 // more than one part
	w := crowd(t)
	w.do(201, "PUT", "/queues/mine/q", "")
	publisher := w.client("guest", "mine")
	for range messages {
		_, err := publisher.Publish("", "q", protocol.Properties{0, 0}, []byte(strings.Repeat("x", 1<<20)))
		w.must(err)
	}
	for _, c := range []struct {
		user, method, path, body string
		whole                    bool
	}{
		{"management", "DELETE", "/users/none", "", true},
		{"management", "DELETE", "/users/management", "", false},
		{"monitoring", "PUT", "/permissions/mine/monitoring", `{"configure":"","write":"","read":""}`, false},
		{"policymaker", "PUT", "/vhost-limits/mine/max-connections", `{"value":0}`, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			r.SetBasicAuth(c.user, c.user)
			w.ServeHTTP(interrupted{out, sync.OnceFunc(func() { w.as("guest", c.method, c.path, c.body) })}, r)
		}))
		answer, err := server.Client().Get(server.URL + "/api/queues/mine/q/messages/export")
		w.must(err)
		text, err := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		server.Close()
		if lines := strings.Count(string(text), "\n"); (lines == messages) != c.whole || (err == nil) != c.whole {
			t.Errorf("after %s %s: %d messages, %v", c.method, c.path, lines, err)
		}
	}
}

// TestAnExportOverHTTP10HasALengthOrIsRefused: a proxy would pass on one that was cut off as complete.
func TestAnExportOverHTTP10HasALengthOrIsRefused(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	publisher := w.client("guest", "/")
	for _, want := range []int{http.StatusOK, http.StatusHTTPVersionNotSupported} {
		for range 2 {
			_, err := publisher.Publish("", "q", protocol.Properties{0, 0}, make([]byte, 1<<20))
			w.must(err)
		}
		r, out := w.httpRequest("/queues/%2F/q/messages/export"), httptest.NewRecorder()
		r.SetBasicAuth("guest", "guest")
		r.ProtoMinor = 0
		w.ServeHTTP(out, r)
		if length := out.Header().Get("Content-Length"); out.Code != want || want == http.StatusOK && length != strconv.Itoa(out.Body.Len()) {
			t.Errorf("status %d, want %d; %d bytes, announced as %q", out.Code, want, out.Body.Len(), length)
		}
	}
}

// TestAnExportShowsTheQueueAtItsStart, or it would never end while publishers are faster. A message that a consumer holds is marked.
func TestAnExportShowsTheQueueAtItsStart(t *testing.T) {
	const messages = 4 // more than one part
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	c := w.client("guest", "/")
	publish := func() {
		_, err := c.Publish("", "q", protocol.Properties{0, 0}, make([]byte, 1<<20))
		w.must(err)
	}
	for range messages {
		publish()
	}
	_, err := c.Poll(t.Context(), "q")
	w.must(err)
	r, out := w.httpRequest("/queues/%2F/q/messages/export"), httptest.NewRecorder()
	r.SetBasicAuth("guest", "guest")
	w.ServeHTTP(interrupted{out, sync.OnceFunc(publish)}, r)
	if lines, marked := strings.Count(out.Body.String(), "\n"), strings.Count(out.Body.String(), `"redelivered":true`); lines != messages || marked != 1 {
		t.Errorf("%d messages, %d of them redelivered", lines, marked)
	}
}

// TestAnImportKeepsTextOrRefusesIt, however the file was saved.
func TestAnImportKeepsTextOrRefusesIt(t *testing.T) {
	const line = `{"vhost":"/","queue":"q","routing_key":"süß"}` + "\r\n"
	var latin1, utf16 []byte
	for _, r := range line {
		latin1, utf16 = append(latin1, byte(r)), append(utf16, byte(r), 0)
	}
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for file, want := range map[string]string{line: "süß", "\ufeff" + line: "süß", "\xff\xfe" + string(utf16): "süß", string(latin1): ""} {
		var key string
		w.Deposit = func(_ context.Context, list []jsonline.Message) ([]int, error) {
			key = string(list[0].RoutingKey)
			return nil, nil
		}
		r, out := httptest.NewRequest("POST", "/api/messages/import", strings.NewReader(file)), httptest.NewRecorder()
		r.SetBasicAuth("guest", "guest")
		if w.ServeHTTP(out, r); key != want || strings.Contains(out.Body.String(), "at byte 42 is not UTF-8") != (want == "") {
			t.Errorf("%q: the routing key is %q, and the answer %s", file, key, out.Body)
		}
	}
}

// TestAnInterruptedImportSaysWhereToGoOn: any other line would double messages, or skip them.
func TestAnInterruptedImportSaysWhereToGoOn(t *testing.T) {
	const line = `{"vhost":"/","queue":"q"}` + "\n"
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for room, want := range map[int]string{1200: `"messages":1000,"next":1001,`, 2000: `"messages":1500,"next":1501,`} {
		w.Deposit = func(_ context.Context, list []jsonline.Message) ([]int, error) {
			if room -= len(list); room < 0 {
				return nil, errors.New("low on disk")
			}
			return nil, nil
		}
		cut := io.MultiReader(strings.NewReader(strings.Repeat(line, 1500)+line[:9]), iotest.ErrReader(io.ErrUnexpectedEOF))
		r, out := httptest.NewRequest("POST", "/api/messages/import", cut), httptest.NewRecorder()
		r.SetBasicAuth("guest", "guest")
		if w.ServeHTTP(out, r); out.Code != http.StatusServiceUnavailable || !strings.Contains(out.Body.String(), want) {
			t.Errorf("%d %s, want %s", out.Code, out.Body, want)
		}
	}
}
