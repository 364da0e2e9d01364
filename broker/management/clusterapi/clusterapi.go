// Package clusterapi has the routes that RabbitMQ lacks or has fewer of: the status of groups, diagnosis of the cluster, draining nodes,
// and recovery of groups that have lost their quorum. Health checks use the same data.
//
//  1. API.groupViews merges the nodes' reports on their groups into one view.
//  2. request.examine, the doctor, adds the state of each node (condition), and reports problems.
//  3. request.operate runs an operation on a node. Operations that need a quorum go through cluster.Cluster.
package clusterapi

import (
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
)

// API answers requests about the cluster.
type API struct {
	*cluster.Self

	askGroups    *cluster.Question[struct{}, []cluster.GroupMember]
	askRefused   *cluster.Question[struct{}, []uint64]
	askCondition *cluster.Question[struct{}, condition]
	askRebalance *cluster.Question[[]uint64, outcome]
	askOperate   *cluster.Question[string, outcome]
	askReadCopy  *cluster.Question[groupEra, copyState]
	askingVoters singleflight.Group
	draining     *semaphore.Weighted // held while this node is being drained or revived
}

// New creates the API of a node.
func New(self *cluster.Self) *API {
	s := &API{Self: self, draining: semaphore.NewWeighted(1)}
	s.askGroups = cluster.NewQuestion(self, "groups", 0, s.groupsHere)
	s.askRefused = cluster.NewQuestion(self, "refused", 0, s.refusedHere)
	s.askCondition = cluster.NewQuestion(self, "condition", 0, s.conditionHere)
	s.askOperate = cluster.NewQuestion(self, "operate", operateTime, s.operateHere)
	s.askRebalance = cluster.NewQuestion(self, "rebalance", operateTime, s.rebalanceHere)
	s.askReadCopy = cluster.NewQuestion(self, "read-copy", operateTime, s.readCopyHere)
	return s
}

// request is a request, and the API that answers it.
type request struct {
	*api.Request
	*API
}

// Routes returns this package's routes.
func (s *API) Routes() []api.Route {
	const leaders = "/health/checks/quorum-queues-without-elected-leaders"
	fine := (*request).fine
	return api.Bind([]api.RouteOf[*request]{
		api.Get("/warren/groups", api.Monitor, (*request).listGroups, "The groups of queues, with their leaders and the progress of their members"),
		api.Get("/warren/doctor", api.Monitor, (*request).examine, "What is wrong with the cluster, and what to do"),
		api.Post("/warren/groups/{group}/leader/{node}", api.Administrator, (*request).moveLeader, "Make a member the leader of a group"),
		api.Post("/warren/groups/{group}/recover", api.Administrator, (*request).recoverGroup, "Recover a group that has lost most of its members for good from the remaining copy, with force=true"),
		api.Post("/warren/groups/{group}/give-up", api.Administrator, (*request).giveUpGroup, "Restart a group that has no copy left with empty queues, with force=true"),
		api.Post("/warren/nodes/{node}/drain", api.Administrator, operate(doDrain), "Drain a node: hand over its leaderships and close its clients"),
		api.Post("/warren/nodes/{node}/revive", api.Administrator, operate(doRevive), "Return a drained node to service"),
		api.Delete("/warren/nodes/{node}", api.Administrator, (*request).forgetNode, "Remove a stopped node from the cluster"),
		api.Get("/queues/quorum/{vhost}/{name}/status", api.VHostUser, api.Of(queueOf("quorum"), (*request).members), "The replicas of a quorum queue"),
		api.Get("/warren/streams/{vhost}/{name}/status", api.VHostUser, api.Of(queueOf("stream"), (*request).members), "The replicas of a stream"),
		api.Post("/queues/quorum/{vhost}/{name}/replicas/add", api.Administrator, setReplica("quorum", true), "Add a replica to a quorum queue"),
		api.Delete("/queues/quorum/{vhost}/{name}/replicas/delete", api.Administrator, setReplica("quorum", false), "Remove a replica of a quorum queue"),
		api.Post("/warren/streams/{vhost}/{name}/replicas/add", api.Administrator, setReplica("stream", true), "Add a replica to a stream"),
		api.Delete("/warren/streams/{vhost}/{name}/replicas/delete", api.Administrator, setReplica("stream", false), "Remove a replica of a stream"),
		api.Post("/queues/quorum/replicas/on/{node}/grow", api.Administrator, api.WithBody((*request).growReplicas, "vhost_pattern", "queue_pattern", "strategy"), "Add replicas of quorum queues on a node"),
		api.Delete("/queues/quorum/replicas/on/{node}/shrink", api.Administrator, (*request).shrinkReplicas, "Remove the replicas of quorum queues on a node"),
		api.Post("/rebalance/queues", api.Administrator, (*request).rebalance, "Spread the leaders of queues evenly; type, vhost_pattern and queue_pattern in the query select queues"),
		api.Get("/feature-flags", api.AnyUser, (*request).listFeatures, "Feature flags: RabbitMQ's are always enabled, Warren's newest format once the upgrade is finalised"),
		api.Put("/feature-flags/{name}/enable", api.Administrator, (*request).enableFeature, "Enable a feature flag; all finalises an upgrade"),
		api.Get("/health/checks/alarms", api.AnyUser, (*request).checkAlarms, "No alarm is raised"),
		api.Get("/health/checks/local-alarms", api.AnyUser, (*request).checkLocalAlarms, "No alarm is raised on this node"),
		api.Get("/health/checks/certificate-expiration/{within}/{unit}", api.AnyUser, (*request).checkCertificates, "No certificate expires within a time"),
		api.Get("/health/checks/port-listener/{port}", api.AnyUser, (*request).checkPort, "The node listens on a port"),
		api.Get("/health/checks/protocol-listener/{protocols}", api.AnyUser, (*request).checkProtocols, "The node listens for each of the protocols"),
		api.Get("/health/checks/virtual-hosts", api.AnyUser, (*request).checkVHosts, "All vhosts run"),
		api.Get("/health/checks/stored-messages", api.AnyUser, (*request).checkStored, "No damage has been found in the stored data"),
		api.Get("/health/checks/node-is-quorum-critical", api.AnyUser, (*request).checkCritical, "No queue would lose its quorum without this node"),
		api.Get("/health/checks/metadata-store/initialized", api.AnyUser, fine, "The metadata is loaded"),
		api.Get("/health/checks/metadata-store/initialized/with-data", api.AnyUser, fine, "The metadata is loaded and not empty"),
		api.Get(leaders+"/all-vhosts", api.AnyUser, (*request).checkLeaders, "All quorum queues have leaders"),
		api.Get(leaders+"/all-vhosts/pattern/{pattern}", api.AnyUser, (*request).checkLeaders, "All quorum queues with such names have leaders"),
		api.Get(leaders+"/vhost/{in}", api.AnyUser, (*request).checkLeaders, "All quorum queues of a vhost have leaders"),
		api.Get(leaders+"/vhost/{in}/pattern/{pattern}", api.AnyUser, (*request).checkLeaders, "All quorum queues of a vhost with such names have leaders"),
		api.Get("/health/checks/is-in-service", api.Nobody, (*request).checkInService, "The node is not in maintenance"),
		api.Get("/health/checks/below-node-connection-limit", api.Nobody, (*request).checkConnections, "One more connection would be accepted"),
		api.Get("/health/checks/ready-to-serve-clients", api.Nobody, (*request).checkReady, "Clients can be served"),
		api.Get("/health/checks/reached-target-cluster-size", api.Nobody, (*request).checkTarget, "All nodes are there, and all groups have their size"),
		api.Get("/aliveness-test/{vhost}", api.VHostUser, (*request).aliveness, "A vhost can be used"),
		api.Get("/healthchecks/node", api.AnyUser, (*request).checkThisNode, "The node is up, and has no alarm"),
		api.Get("/healthchecks/node/{node}", api.AnyUser, api.Of((*request).runningNode, (*request).checkNode), "A node is up, and has no alarm"),
	}, func(q *api.Request) *request { return &request{q, s} })
}
