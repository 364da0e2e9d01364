package main

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// TestRecordsThatCannotBeRead stop no other change, cost no message, are named by the doctor, and are forgotten once they are written back.
func TestRecordsThatCannotBeRead(t *testing.T) {
	c := startBesideEtcd(t, 3)
	c.keep(0, "kept")
	client, err := etcdmeta.Dial(clientv3.Config{Endpoints: c.flags[1:]})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var spoil, repair []clientv3.Op
	keys := []string{"/warren/meta/queue/%2F/kept", "/warren/cluster/group/1"}
	for _, key := range keys {
		had, err := client.Get(t.Context(), key)
		if err != nil || len(had.Kvs) != 1 {
			t.Fatal(key, had, err)
		}
		spoil, repair = append(spoil, clientv3.OpPut(key, "{")), append(repair, clientv3.OpPut(key, string(had.Kvs[0].Value)))
	}
	write := func(ops ...clientv3.Op) {
		if _, err := client.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	write(spoil...)
	within(t, clusterPatience, "the doctor names both records", func() bool {
		said, code := c.ctl(1, "doctor")
		return code == 1 && strings.Contains(said, `"queue/%2F/kept"`) && strings.Contains(said, `"group/1"`)
	})
	c.keep(1, "beside")
	c.must(2, "add_user alice secret")
	write(repair...)
	c.healthy(0, 3)
	c.must(2, "add_user bob secret")
	c.nodes[2].stop()
	c.begin(2)
	c.nodes[2].ready()
	c.has(2, "kept")
	c.has(2, "beside")
}
