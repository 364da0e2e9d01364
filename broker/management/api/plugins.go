package api

import "strings"

// BuiltInPlugins returns the plugins of RabbitMQ whose features are built into Warren.
func BuiltInPlugins() []string {
	return strings.Fields("rabbitmq_auth_backend_cache rabbitmq_auth_backend_http rabbitmq_auth_backend_internal_loopback rabbitmq_auth_backend_ldap " +
		"rabbitmq_auth_backend_oauth2 rabbitmq_auth_mechanism_ssl rabbitmq_consistent_hash_exchange rabbitmq_delayed_message_exchange " +
		"rabbitmq_event_exchange rabbitmq_jms_topic_exchange rabbitmq_management rabbitmq_management_agent rabbitmq_message_deduplication " +
		"rabbitmq_peer_discovery_common rabbitmq_peer_discovery_k8s rabbitmq_prometheus rabbitmq_random_exchange rabbitmq_recent_history_exchange " +
		"rabbitmq_trust_store rabbitmq_web_dispatch")
}
