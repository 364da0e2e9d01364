package topology

import (
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// checkOldNodesCanRead rejects, until the upgrade is finalised, records that the first release misreads or cannot load. A pattern that it
// cannot load terminates its nodes and keeps them from starting.
func (e *Editor) checkOldNodesCanRead(ops []meta.Op) error {
	if e.finalised() {
		return nil
	}
	for i := range ops {
		if hasMasterLocator(&ops[i]) {
			return protocol.PreconditionFailed("older versions of Warren would apply a policy with queue-master-locator to quorum queues and streams too: " +
				"finalise the upgrade first (rabbitmqctl enable_feature_flag all)")
		}
		for _, text := range patternsIn(&ops[i]) {
			if !pattern.Released(text) {
				return protocol.PreconditionFailed("older versions of Warren cannot read the pattern '%s': "+
					"finalise the upgrade first (rabbitmqctl enable_feature_flag all)", text)
			}
		}
	}
	return nil
}

// hasMasterLocator reports whether op writes a policy with queue-master-locator. The first release does not know that the setting confines
// the policy to classic queues.
func hasMasterLocator(op *meta.Op) bool {
	return !op.Delete && isPolicy(op.Key) && record[map[string]any](record[PolicyRecord](op.Value).Definition)["queue-master-locator"] != nil
}

// patternsIn returns the patterns that are compiled when a pair is loaded.
func patternsIn(op *meta.Op) []string {
	if op.Delete {
		return nil
	}
	switch section, names := splitKey(op.Key); section {
	case sectionPolicy, sectionOperator:
		return []string{record[PolicyRecord](op.Value).Pattern}
	case sectionPermission:
		r := record[permissionRecord](op.Value)
		return []string{r.Configure, r.Write, r.Read}
	case sectionTopic:
		r, p := record[topicRecord](op.Value), TopicPermission{VHost: names[0], User: names[1]}
		return []string{p.filled(r.Write), p.filled(r.Read)}
	}
	return nil
}
