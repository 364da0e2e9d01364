package management

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store/meta"
)

// hung is a metadata store that does not answer until end is closed.
type hung struct {
	meta.Store
	end chan struct{}
}

// Commit implements meta.Store.
func (h hung) Commit(context.Context, meta.Txn, func(error)) (int64, error) {
	<-h.end
	return 0, meta.ErrUnavailable
}

// TestRemovedMessagesDoNotWaitForTheMetadata that somebody else is changing: they are lost if their client gives up meanwhile.
func TestRemovedMessagesDoNotWaitForTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", "")
		w.do(200, "POST", publishPath, publishing("{}", "the only copy", "string"))
		end := make(chan struct{})
		defer close(end)
		w.etcd.Store = hung{w.etcd.Store, end}
		w.live.Go(func() { w.as("guest", "PUT", "/queues/%2F/other", "") })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		r, out := httptest.NewRequestWithContext(ctx, "POST", "/api/queues/%2F/q/get", strings.NewReader(takeForGood)), httptest.NewRecorder()
		r.SetBasicAuth("guest", "guest")
		if w.ServeHTTP(out, r); ctx.Err() != nil || !strings.Contains(out.Body.String(), "the only copy") {
			t.Errorf("%d %s; the queue has %v", out.Code, out.Body, bodies(w.get("/queues/%2F/q/messages")))
		}
	})
}
