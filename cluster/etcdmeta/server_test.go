package etcdmeta

import (
	"fmt"
	"testing"
	"time"

	"github.com/warrenmq/warren/store/meta"
)

// TestAMemberAloneStartsAgain with a log that it compacts while it replays it. It is asked to lead at every moment of that.
func TestAMemberAloneStartsAgain(t *testing.T) {
	const changes = 150 // etcd compacts after 100
	defer func(usual time.Duration) { hurryEvery = usual }(hurryEvery)
	hurryEvery = time.Nanosecond
	s := newServer(t)
	first := s.open(Options{})
	for i := range changes {
		first.commit(meta.Txn{Ops: []meta.Op{put(fmt.Sprint(i), "")}})
	}
	for range 30 {
		s.stop()
		s.start()
	}
	if got := len(s.open(Options{}).all()); got != changes {
		t.Errorf("it has %d of %d pairs", got, changes)
	}
}
