package interrupt

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// repeatsKey makes the test's binary the process that gets signals. Its value is how long they count as one.
const repeatsKey = "INTERRUPT_TEST_REPEATS"

func TestMain(m *testing.M) {
	repeats, err := time.ParseDuration(os.Getenv(repeatsKey))
	if err != nil {
		os.Exit(m.Run())
	}
	ctx, stop := by(repeats, syscall.SIGTERM)
	for range 20_000 { // ending these takes long, so stop is called while the context still tells its dependants
		context.AfterFunc(ctx, func() {})
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
	<-ctx.Done()
	stop()
	fmt.Print("heard")
	again := time.Tick(time.Millisecond)
	for n := 0; n < 100 || repeats == 0; n++ {
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-again
	}
}

func TestOnlyALateSignalEndsTheProcess(t *testing.T) {
	for repeats, want := range map[string]string{"1h": "exit status 0", "0": "signal: terminated"} {
		child := exec.CommandContext(t.Context(), os.Args[0])
		child.Env = append(os.Environ(), repeatsKey+"="+repeats)
		said, err := child.Output()
		if string(said) != "heard" || child.ProcessState.String() != want {
			t.Errorf("signals count as one for %s: %q, %v; want %s", repeats, said, err, want)
		}
	}
}
