package main

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/store/meta"
)

// TestAGroupThatIsMovedBeforeItIsOpened: two of its first three members never see it placed on them, and the third needs their votes.
func TestAGroupThatIsMovedBeforeItIsOpened(t *testing.T) {
	c := startBesideEtcd(t, 3)
	client, err := etcdmeta.Dial(clientv3.Config{Endpoints: c.flags[1:]})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	members, err := etcdmeta.Open(t.Context(), etcdmeta.Options{Client: client, Prefix: "/warren/cluster/", Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	defer members.Close()
	moved := meta.Op{Key: "group/99", Value: []byte(`{"members": [1], "first": [1, 2, 3], "size": 1}`)}
	if _, err := members.Commit(t.Context(), meta.Txn{Ops: []meta.Op{moved}}, nil); err != nil {
		t.Fatal(err)
	}
	for _, p := range c.nodes[1:] {
		p.says("this node has left the group group=99")
	}
	c.nodes[2].stop()
	c.begin(2)
	c.healthy(0, 3)
	if said := c.nodes[2].stdout.String(); strings.Contains(said, "group=99") {
		t.Errorf("it is opened again: %s", said)
	}
}
