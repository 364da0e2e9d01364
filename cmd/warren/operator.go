package main

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/cmd/warren/internal/datatools"
)

// operator serves a running broker's requests on the control socket: the HTTP API, and under /control those that concern only this node.
type operator struct{ server *server }

func (o *operator) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /control/stop", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusAccepted)
		o.server.stop()
	})
	mux.HandleFunc("POST /control/reload", o.reload)
	mux.HandleFunc("POST /control/log-level", o.setLogLevel)
	mux.HandleFunc("POST /control/suspend-listeners", func(w http.ResponseWriter, _ *http.Request) { answer(w, o.server.broker.SuspendListeners()) })
	mux.HandleFunc("POST /control/resume-listeners", func(w http.ResponseWriter, r *http.Request) {
		answer(w, o.server.broker.ResumeListeners(r.Context()))
	})
	mux.HandleFunc("POST /control/forget-logins", func(w http.ResponseWriter, _ *http.Request) {
		o.server.broker.ForgetLogins()
		answer(w, nil)
	})
	mux.HandleFunc("POST /control/override", o.override)
	mux.HandleFunc("POST /control/backup", o.backup)
	mux.HandleFunc("/control/trust-store", o.trustStore)
	mux.HandleFunc("POST /control/import", o.importLines)
	o.showStored(mux)
	mux.HandleFunc("GET /control/settings", func(w http.ResponseWriter, _ *http.Request) {
		giveJSON(w, o.server.shown(), nil)
	})
	mux.Handle("/api/", o.server.broker.API())
	own := o.authorise(audit.Handler(o.server.journal.Audit, mux))
	o.server.broker.Operate(denyLocalOnly(own))
	return o.relay(own)
}

// denyLocalOnly rejects requests that write files, which only operators on the node itself may make.
func denyLocalOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/control/backup" {
			answer(w, errors.New("a backup is made on the node itself"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// relay forwards requests that are for another node.
func (o *operator) relay(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node := r.Header.Get(datatools.HeaderNode)
		if node == "" {
			next.ServeHTTP(w, r)
			return
		}
		r.Header.Del(datatools.HeaderNode)
		if err := o.server.broker.Relay(w, r, node); err != nil {
			reply(w, http.StatusServiceUnavailable, map[string]string{"error": "unavailable", "reason": err.Error()})
		}
	})
}

// authorise runs requests as the operator, unless they carry credentials of their own to be checked.
func (o *operator) authorise(next http.Handler) http.Handler {
	user, password := o.server.broker.Operator()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = "127.0.0.1:0"
		if r.Header.Get("Authorization") == "" {
			r.SetBasicAuth(user, password)
		}
		next.ServeHTTP(w, auth.ForOperator(r))
	})
}

// reload does what SIGHUP does, and answers only when that is done: an operator who changes the master key deletes the old one next.
func (o *operator) reload(w http.ResponseWriter, r *http.Request) {
	err := o.server.inTurn(r.Context(), o.server.hangUp)
	if _, reread := o.server.master.(*sealing.Master); reread && err == nil {
		err = o.server.broker.Rewrap()
	}
	answer(w, err)
}

func (o *operator) setLogLevel(w http.ResponseWriter, r *http.Request) {
	var wish struct{ Area, Level string }
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&wish)
	if err == nil {
		err = o.server.journal.SetNamedLevel(wish.Area, wish.Level)
	}
	answer(w, err)
}

// answer responds with 204, or with 400 and the error.
func answer(w http.ResponseWriter, err error) {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	reply(w, http.StatusBadRequest, map[string]string{"error": "bad_request", "reason": err.Error()})
}

func giveJSON(w http.ResponseWriter, value any, err error) {
	if err != nil {
		answer(w, err)
		return
	}
	reply(w, http.StatusOK, value)
}

func reply(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // the client may be gone
}
