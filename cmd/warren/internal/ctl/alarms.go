package ctl

import (
	"fmt"
	"strings"
)

var alarmCommands = []*command{
	{name: "check_local_alarms", group: healthGroup, help: "Checks that no resource alarm is in effect", tools: "!" + diagnostics, run: checkLocalAlarms,
		banner: bannerOf("Asking node {node} to report any local resource alarms ...")},
	{name: "check_alarms", group: healthGroup, help: "Checks that no resource alarm is in effect", tools: "!" + diagnostics, run: checkAlarms,
		banner: bannerOf("Asking node {node} to report any local resource alarms ...")},
	{name: "alarms", group: healthGroup, help: "Lists resource alarms", tools: "!" + diagnostics, run: listAlarms,
		banner: bannerOf("Asking node {node} to report any known resource alarms ...")},
}

// alarm is a resource that a node is short of.
type alarm struct {
	Node     string `json:"node"`
	Type     string `json:"type"`
	Resource string `json:"resource"`
}

func (a alarm) String() string {
	if a.Resource == "disk" {
		return "Free disk space alarm on node " + a.Node
	}
	return "Memory alarm on node " + a.Node
}

// alarms never returns nil, so that JSON shows an empty list.
func (n nodeOf) alarms() []alarm {
	list := []alarm{}
	if n.DiskAlarm {
		list = append(list, alarm{n.Name, "resource_limit", "disk"})
	}
	if n.MemAlarm {
		list = append(list, alarm{n.Name, "resource_limit", "memory"})
	}
	return list
}

// raised holds the alarms that a node knows of, as text.
type raised struct {
	node          string
	local, others []string
}

func (c *call) alarms() (raised, error) {
	name, err := c.node()
	if err != nil {
		return raised{}, err
	}
	var nodes []nodeOf
	err = c.client.get(api("nodes"), &nodes)
	r := raised{name, []string{}, []string{}}
	for _, n := range nodes {
		if lines := each(n.alarms(), alarm.String); n.Name == name {
			r.local = append(r.local, lines...)
		} else {
			r.others = append(r.others, lines...)
		}
	}
	return r, err
}

// text returns one line per alarm, or "" if there are none.
func (r raised) text() string { return strings.Join(append(r.local, r.others...), "\n") }

func (r raised) fields() object {
	return object{"local": r.local, "global": r.others, "message": fmt.Sprintf("Node %s reported alarms", r.node)}
}

// check fails if there are alarms.
func (r raised) check(fine string) (output, error) {
	if text := r.text(); text != "" {
		return output{}, failedCheck(text, r.fields())
	}
	return result(fmt.Sprintf(fine, r.node), nil), nil
}

const noAlarms = "Node %s reported no alarms, local or clusterwide"

func listAlarms(c *call) (output, error) {
	r, err := c.alarms()
	if text := r.text(); text != "" {
		return result(text, r.fields()), err
	}
	return result(fmt.Sprintf(noAlarms, r.node), object{"alarms": []alarm{}, "local": r.local, "global": r.others}).on(r.node), err
}

func checkAlarms(c *call) (output, error) {
	r, err := c.alarms()
	if err != nil {
		return output{}, err
	}
	return r.check(noAlarms)
}

// checkLocalAlarms probes only this node, and ignores the alarms of others.
func checkLocalAlarms(c *call) (output, error) {
	o, n, err := c.self()
	if err != nil {
		return output{}, err
	}
	return raised{o.Node, each(n.alarms(), alarm.String), []string{}}.check("Node %s reported no local alarms")
}
