package membership

import (
	"testing"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

func TestAnOldProgramThatStartsAtTheLastMomentPreventsFinalising(t *testing.T) {
	for _, uuid := range []string{"known", "new"} {
		store := &overtaken{Store: meta.NewMemory(nil, 0)}
		r := open(t, store)
		_, err := r.Join(t.Context(), Node{UUID: "known", Knows: format.V3})
		must(t, err)
		store.first = func() {
			_, err := r.Join(t.Context(), Node{UUID: uuid})
			must(t, err)
		}
		if r.Finalise(t.Context(), format.V3) == nil {
			t.Errorf("format 3 is in force, and a %s node does not know it", uuid)
		}
	}
}
