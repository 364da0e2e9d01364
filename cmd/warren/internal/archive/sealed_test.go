package archive

import (
	"bytes"
	"context"
	"encoding/base64"
	"testing"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// TestASealedRecordTellsItsVHost, when the entry that did is packed or damaged.
func TestASealedRecordTellsItsVHost(t *testing.T) {
	master, err := sealing.NewMaster(t.Context(), "here", func(context.Context) ([]byte, error) {
		return base64.StdEncoding.AppendEncode(nil, bytes.Repeat([]byte{1}, 32)), nil
	})
	must(t, err)
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{})
	must(t, err)
	vhosts := []string{"a", "b", "c"}
	for _, name := range vhosts {
		key, err := sealing.NewKey(t.Context(), master, name, nil)
		must(t, err)
		_, err = editor.PutVHost(t.Context(), name, func(*topology.VHostRecord) {})
		must(t, err)
		must(t, editor.ReplaceVHostKeys(t.Context(), name, func([]topology.VHostKey) []topology.VHostKey { return []topology.VHostKey{key} }))
	}
	o := newOpener(editor.Catalog(), master)
	for _, name := range vhosts {
		pair, err := o.pairs.Of(o.names.VHost(name))
		must(t, err)
		sent := message.Message{Props: []byte{0, 0}, Body: []byte("of " + name), Sealer: pair.Sealer}
		message.Bind(&sent, []uint64{1})
		var m jsonline.Message
		must(t, o.parse(message.AppendRecord(nil, &sent), 0, &m))
		if m.VHost != name || string(m.Body) != "of "+name {
			t.Errorf("a message of %s is exported as %q in vhost %q", name, m.Body, m.VHost)
		}
	}
}
