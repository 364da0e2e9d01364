package ctl

import "testing"

// TestTheErlangFormatter has the terms of RabbitMQ 4.2.5, apart from their line breaks and what follows the alarms of a cluster.
func TestTheErlangFormatter(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/queues/%2F": `[{"name":"a\"\\\n","type":"classic","node":"rabbit@h-1","messages":3,"arguments":{"x-max-length":5,"f":1e+21},"policy":null},
			{"name":"ä","type":"quorum","leader":"rabbit@b","members":["rabbit@b","rabbit@h-1"],"policy":"p"}]`,
		"GET /api/queues/v":          `[]`,
		"GET /api/users":             `[{"name":"","tags":["administrator","end","it's"]}]`,
		"GET /api/policies/%2F":      `[{"vhost":"/","name":"p","pattern":"^q","apply-to":"all","definition":{"max-length":7},"priority":0}]`,
		"GET /api/global-parameters": `[{"name":"g","value":1}]`,
		"GET /api/overview":          `{"node":"rabbit@b","cluster_name":"c"}`,
		"GET /api/nodes":             `[{"name":"rabbit@b","running":true,"mem_alarm":true},{"name":"rabbit@h-1"}]`,
	})
	for args, want := range map[string]string{
		"list_queues name type policy": `[[{name,<<"a\"\\\012">>},{type,classic},{policy,''}],` + "\n" + ` [{name,<<"ä"/utf8>>},{type,quorum},{policy,<<"p">>}]]`,
		"list_queues members":          `[[{members,['rabbit@h-1']}],[{members,[rabbit@b,'rabbit@h-1']}]]`,
		"list_queues arguments":        `[[{arguments,[{<<"f">>,double,1.0e+21},{<<"x-max-length">>,long,5}]}],` + "\n" + ` [{arguments,[]}]]`,
		"list_queues -p v":             `[]`,
		"list_users":                   `[[{user,<<>>},{tags,[administrator,'end','it\'s']}]]`,
		"list_policies":                `[[{vhost,<<"/">>},{name,<<"p">>},{pattern,<<"^q">>},{'apply-to',<<"all">>},{definition,<<"{\"max-length\":7}">>},{priority,0}]]`,
		"list_global_parameters":       `[[{name,g},{value,<<"1">>}]]`,
		"version":                      `<<"4.3.6">>`,
		"eval node().":                 `rabbit@b`,
		"cluster_status": `[{nodes,[{disc,[rabbit@b,'rabbit@h-1']}]},
 {running_nodes,[rabbit@b]},
 {cluster_name,<<"c">>},
 {partitions,[]},
 {alarms,[{rabbit@b,[{resource_limit,memory,rabbit@b}]}]},
 {maintenance_status,[{rabbit@b,<<"not under maintenance">>},{'rabbit@h-1',<<"not under maintenance">>}]}]`,
	} {
		if got := mustRun(t, f, "-q --formatter erlang "+args); got != want+"\n" {
			t.Errorf("%s:\n%swant\n%s", args, got, want)
		}
	}
}
