package backup

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestBackupsThatWereKilledSayHowLongTheyAreInTheWay of the next.
func TestBackupsThatWereKilledSayHowLongTheyAreInTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Source{}
		defer s.Close()
		for i := range takingMax {
			if err := s.Hold(fmt.Sprint(i), 0); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Hold("next", 0); err == nil || !strings.Contains(err.Error(), "10 minutes: try again") {
			t.Errorf("the next is told %v", err)
		}
		time.Sleep(10*time.Minute + time.Second)
		if err := s.Hold("next", 0); err != nil {
			t.Error(err)
		}
	})
}
