package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"time"
)

// serveProfile answers with a profile of the process. It asks nothing of the broker, which may be stopped, starting or stuck.
func serveProfile(w http.ResponseWriter, r *http.Request) {
	switch kind := r.PathValue("kind"); kind {
	case "cpu":
		if err := profileCPU(w, r); err != nil {
			answer(w, err)
		}
	case "heap":
		runtime.GC()                           // the profile is as old as the last collection
		_ = pprof.Lookup("heap").WriteTo(w, 0) // the client may be gone
	case "stacks": // the form that counts equal stacks, and leaves out the arguments of calls
		_ = pprof.Lookup("goroutine").WriteTo(w, 1)
	default:
		answer(w, fmt.Errorf("there is no profile %q", kind))
	}
}

// profileCPU samples for the request's duration, or until the client leaves. If it fails, it has written nothing.
func profileCPU(w io.Writer, r *http.Request) error {
	lasts, err := time.ParseDuration(r.FormValue("duration"))
	if err != nil {
		return err
	}
	if pprof.StartCPUProfile(w) != nil {
		return errors.New("another profile of the processor is being taken: try again when it has ended")
	}
	defer pprof.StopCPUProfile()
	select {
	case <-time.After(lasts):
	case <-r.Context().Done():
	}
	return nil
}
