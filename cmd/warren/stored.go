package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/datatools"
)

// The routes under /control/stored give a backup access to the node's stored data: see backup.Source. Operators of other nodes may use them too.

// showStored adds the routes.
func (o *operator) showStored(mux *http.ServeMux) {
	s := o.server
	if s.store == nil {
		return
	}
	source := &backup.Source{Node: 1, Store: s.store, Status: s.logs.Status, Damaged: s.logs.Damaged}
	if s.cluster != nil {
		source.Node = s.cluster.Self.ID
		source.Cluster, source.AllAlive = s.cluster.Stored, s.cluster.AllAlive
	}
	s.closeAll = append(s.closeAll, source.Close)
	mux.HandleFunc("GET /control/stored/nodes", func(w http.ResponseWriter, _ *http.Request) { giveJSON(w, s.holders(), nil) })
	mux.HandleFunc("GET /control/stored/leave-free", func(w http.ResponseWriter, r *http.Request) {
		giveJSON(w, datatools.LeaveFree(s.settings(), s.broker.DiskAlarmLimit(), r.FormValue("file")), nil)
	})
	mux.HandleFunc("POST /control/stored/hold", func(w http.ResponseWriter, r *http.Request) {
		most, err := time.ParseDuration(r.FormValue("most"))
		if err == nil {
			err = source.Hold(r.FormValue("name"), min(most, datatools.HoldMost))
		}
		answer(w, err)
	})
	mux.HandleFunc("POST /control/stored/take", func(w http.ResponseWriter, r *http.Request) {
		shown, err := source.Take(r.FormValue("name"))
		giveJSON(w, shown, err)
	})
	mux.HandleFunc("POST /control/stored/let-go", func(w http.ResponseWriter, r *http.Request) {
		held, err := source.LetGo(r.FormValue("name"))
		giveJSON(w, held, err)
	})
	mux.HandleFunc("GET /control/stored/read", func(w http.ResponseWriter, r *http.Request) {
		group, err := strconv.ParseUint(r.FormValue("group"), 10, 64)
		var blocks []byte
		if err == nil {
			blocks, err = source.Read(r.FormValue("name"), group)
		}
		if err != nil {
			answer(w, err)
			return
		}
		_, _ = w.Write(blocks) // the client may be gone
	})
	mux.HandleFunc("POST /control/stored/end", func(w http.ResponseWriter, r *http.Request) {
		source.End(r.FormValue("name"))
		answer(w, nil)
	})
}

// holders returns the names of the live nodes that hold groups, this node's first.
func (s *server) holders() []string {
	if s.cluster == nil {
		return []string{s.settings().Text("node_name")}
	}
	return append([]string{s.cluster.Self.Name}, s.cluster.Holders()...)
}

// backup copies the data directory of this process to the path in the request.
func (o *operator) backup(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	to := r.PostFormValue("to")
	if err := o.server.copyData(to); err != nil {
		answer(w, errors.New(strings.ReplaceAll(err.Error(), "\n", "; ")))
		return
	}
	o.server.logger.Info().Str("to", to).Msg("the data directory was copied")
	w.WriteHeader(http.StatusNoContent)
}

// copyData copies the data directory, unless it is known that there is not enough space.
func (s *server) copyData(to string) error {
	switch {
	case !filepath.IsAbs(to):
		return errors.New("a backup needs an absolute path to go to")
	case s.store == nil:
		return errors.New("this broker keeps nothing on disk")
	}
	needs, leave := s.store.Usage().DiskBytes, datatools.LeaveFree(s.settings(), s.broker.DiskAlarmLimit(), to)
	if free, _, err := limits.DiskSpace(filepath.Dir(to)); err == nil && free < needs+leave {
		return fmt.Errorf("a backup takes %d bytes, and %d are free where %s is to be, of which %d have to stay so for the broker to go on", needs, free, to, leave)
	}
	if err := s.store.Checkpoint(to, clustered.OwnFiles()...); err != nil {
		return err
	}
	_ = os.Chmod(to, 0o750) //nolint:gosec // like the original, on a file system that has modes
	return nil
}

// Bounds of one request with messages to import.
const (
	importMost = 1 << 30 // bytes
	importTime = time.Minute
)

// importLines puts the messages of a request into their queues; none of them if one is invalid.
func (o *operator) importLines(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, importMost))
	var list []jsonline.Message
	for line := range bytes.Lines(text) {
		if len(bytes.TrimSpace(line)) == 0 || err != nil {
			continue
		}
		var m jsonline.Message
		if m, err = jsonline.Parse(line); err == nil {
			list = append(list, m)
		}
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), importTime)
		defer cancel()
		var refused []int
		if refused, err = o.server.broker.Deposit(ctx, list); len(refused) > 0 {
			m := &list[refused[0]]
			err = fmt.Errorf("of %s, %s refused, the first by the queue %q in vhost %q: it is full, or its nodes do not answer",
				english.Count(len(list), "message"), english.Count(len(refused), "was", "were"), m.Queue, m.VHost)
		}
	}
	if errors.Is(err, broker.ErrNoQueue) {
		err = fmt.Errorf("%w: declare it first, or import the definitions", err)
	}
	answer(w, err)
}
