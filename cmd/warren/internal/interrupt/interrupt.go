// Package interrupt lets a command end in order when it gets a signal.
package interrupt

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// repeatTime is how long further signals count as the first. timeout(1), and launchers that pass Ctrl-C on, send each one twice.
const repeatTime = time.Second

// By returns a context that ends with one of the signals. After repeatTime, or after stop if none has come, they end the process again.
func By(signals ...os.Signal) (ctx context.Context, stop func()) { return by(repeatTime, signals...) }

func by(repeats time.Duration, signals ...os.Signal) (ctx context.Context, stop func()) {
	ctx, release := signal.NotifyContext(context.Background(), signals...)
	forget := context.AfterFunc(ctx, func() { time.AfterFunc(repeats, release) })
	return ctx, func() {
		if ctx.Err() == nil && forget() { // forget alone also succeeds just after the context has ended
			release()
		}
	}
}

// Context is By for Ctrl-C, SIGTERM, and the end of the terminal. Ignored signals stay ignored, as under nohup or in the background of a script.
func Context() (ctx context.Context, stop func()) {
	return By(append(heeded(os.Interrupt, syscall.SIGHUP), syscall.SIGTERM)...)
}

// Expected is Context for a command that may run until it is interrupted. It hears SIGINT in the background of a script too.
func Expected() (ctx context.Context, stop func()) {
	return By(append(heeded(syscall.SIGHUP), os.Interrupt, syscall.SIGTERM)...)
}

func heeded(signals ...os.Signal) []os.Signal { return slices.DeleteFunc(signals, signal.Ignored) }
