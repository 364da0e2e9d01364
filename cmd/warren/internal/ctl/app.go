package ctl

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
)

// Commands that stop and start the broker within its process, and those that are used while it is stopped.
var appCommands = []*command{
	{name: "stop_app", direct: true, group: nodesGroup, help: "Stops the broker, and leaves its process running", banner: bannerOf("Stopping rabbit application on node {process} ..."),
		run: func(c *call) (output, error) { return c.order("stop-app", object{}) }},
	{name: "start_app", direct: true, group: nodesGroup, help: "Starts the broker again", banner: bannerOf("Starting node {process} ..."), run: startApp},
	{name: "reset", direct: true, group: nodesGroup, help: "Takes a stopped node out of its cluster, and sets its data aside", banner: bannerOf("Resetting node {process} ..."),
		run: func(c *call) (output, error) { return reset(c, false) }},
	{name: "force_reset", direct: true, group: nodesGroup, help: "Sets the data of a stopped node aside without asking its cluster", banner: bannerOf("Forcefully resetting node {process} ..."),
		run: func(c *call) (output, error) { return reset(c, true) }},
	{name: "join_cluster", direct: true, group: clusterGroup, args: "<existing_cluster_member>[:<port>]", least: 1, most: 1, run: joinCluster,
		help:   "Resets the node, and makes it one of the cluster of a node that has the same cookie",
		banner: bannerOf("Clustering node {process} with {1}")},
}

// stopped is the error response of a process whose broker is stopped, or still starting.
type stopped struct {
	Node    string
	PID     json.Number
	Booting bool
}

func (s *stopped) Error() string {
	if s.Booting {
		return "Error: this command requires the 'rabbit' app to be running on the target node, which is still starting. Wait with 'rabbitmqctl await_startup'."
	}
	return "Error: this command requires the 'rabbit' app to be running on the target node. Start it with 'rabbitmqctl start_app'."
}

// Unwrap returns a failure with RabbitMQ's exit code for this case.
func (s *stopped) Unwrap() error { return failPlain(exitUsage, "%s", s.Error()) }

// asStopped returns the *stopped in an error's chain, or nil.
func asStopped(err error) *stopped {
	s, _ := errors.AsType[*stopped](err)
	return s
}

// process is like call.node, for commands that do not need a running broker.
func (c *call) process() (name string, runs bool, err error) {
	name, err = c.node()
	s := asStopped(err)
	if s == nil {
		return name, err == nil, err
	}
	return s.Node, false, nil
}

// order sends a control command to the process, and shows its reply. There is no default timeout: a start waits for other nodes, and has its own.
func (c *call) order(what string, wish object) (output, error) {
	if err := c.needDirect(); err != nil {
		return output{}, err
	}
	if _, _, err := c.process(); err != nil {
		return output{}, err
	}
	if c.timeout == 0 {
		c.client.http.Timeout = 0
	}
	var answer struct{ Said string }
	err := c.client.do(http.MethodPost, "/control/"+what, wish, &answer)
	if err != nil || answer.Said == "" || c.quiet {
		return output{}, withExitCode(exitUnavailable, localOnly(err))
	}
	return message("%s", answer.Said), nil
}

func startApp(c *call) (output, error) {
	if _, runs, _ := c.process(); runs { // order reports any error
		return output{}, nil
	}
	return c.order("start-app", object{})
}

func reset(c *call, force bool) (output, error) {
	if _, runs, _ := c.process(); runs { // order reports any error
		return output{}, failPlain(exitUsage, "Error: this command requires the 'rabbit' app to be stopped on the target node. Stop it with 'rabbitmqctl stop_app'.")
	}
	return c.order("reset", object{"force": force})
}

func joinCluster(c *call) (output, error) {
	self, runs, err := c.process()
	if err != nil {
		return output{}, err
	}
	if name, _, _ := strings.Cut(c.args[0], ":"); runs && name != self {
		known, err := fetchMatching(c, api("nodes"), func(n object) bool { return n["name"] == name && n["running"] != false })
		if err != nil || len(known) > 0 {
			return message("The node is already a member of this cluster"), err
		}
	}
	return c.order("join", object{"node": c.args[0], "cookie": c.more["erlang-cookie"]})
}

// stoppedStatus shows the status of a process whose broker is not running.
func stoppedStatus(c *call, s *stopped) (output, error) {
	_, _, err := c.process()
	state := "stopped"
	if s.Booting {
		state = "starting"
	}
	var b strings.Builder
	section(&b, "Runtime", "OS PID: "+s.PID.String(), "Node name: "+s.Node, "Broker: "+state)
	return output{text: b.String(), value: object{"pid": s.PID, "listeners": []object{}, "alarms": []string{}}}, err
}
