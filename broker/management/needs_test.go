package management

import (
	"bytes"
	"context"
	"reflect"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/group"
)

// ledElsewhere returns a node whose queues are led by another. The later ones in the alphabet are shorter.
func ledElsewhere(t *testing.T) *world {
	a, b := threeNodes(t)
	a.Editor, a.Groups, b.Node = b.Editor, func() []*group.Group { return nil }, "leader"
	a.Authority.Catalog = b.Editor.Catalog
	a.Nodes.Leader = func(uint64) uint64 { return 2 }
	for i, kind := range []string{"stream", "quorum", "classic"} {
		b.do(201, "PUT", "/queues/%2F/"+kind, `{"durable":true,"arguments":{"x-queue-type":"`+kind+`"}}`)
		for range i {
			b.do(200, "POST", "/exchanges/%2F/amq.default/publish", `{"routing_key":"`+kind+`","properties":{"timestamp":7},"payload":"x","payload_encoding":"string"}`)
		}
	}
	b.live.Wait()
	b.history.Sample(t.Context())
	return a
}

func TestOtherNodesSendOnlyWhatIsNeeded(t *testing.T) {
	a := ledElsewhere(t)
	ask, heard := a.Nodes.Ask, ""
	a.Nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
		said, err := ask(ctx, node, question)
		heard += string(said)
		return said, err
	}
	for path, fields := range map[string]int{
		"/queues?columns=name,state,policy": 0, "/vhosts?columns=name": 0, "/exchanges?columns=name,type": 0,
		"/queues?columns=name,messages": 3, "/queues?columns=messages,consumers": 3, "/vhosts?columns=messages": 1,
	} {
		heard = ""
		a.get(path)
		if strings.Count(heard, `"message`) != fields || fields == 0 && heard != "" {
			t.Errorf("for %s the other node sent %s", path, heard)
		}
	}
}

// TestAColumnIsAsInTheWholeList, in any order, and also if the other node ignores what is needed, as the first release does.
func TestAColumnIsAsInTheWholeList(t *testing.T) {
	a := ledElsewhere(t)
	ask := a.Nodes.Ask
	for _, key := range []string{`"needs"`, `"unknown"`} {
		a.Nodes.Ask = func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
			return ask(ctx, node, bytes.ReplaceAll(question, []byte(`"needs"`), []byte(key)))
		}
		for _, path := range []string{
			"/queues?", "/queues?sort=messages", "/queues?sort=messages_ready_ram", "/queues?type=quorum", "/queues?disable_stats=true&enable_queue_totals=true",
			"/vhosts?lengths_age=10&lengths_incr=5", "/exchanges?sort=message_stats.publish_in",
		} {
			for i, o := range a.get(path).([]any) {
				for field, want := range o.(map[string]any) {
					if got := at(a.get(path+"&columns="+field), i, field); !reflect.DeepEqual(got, want) {
						t.Errorf("%s, row %d: %s is %v, and alone %v", path, i, field, want, got)
					}
				}
			}
		}
	}
}
