package settings

import (
	"strings"
	"testing"
)

// TestServicesOfKubernetesAreNoSettings, whatever they are called. What is set on purpose beside them counts, and a typing error is told.
func TestServicesOfKubernetesAreNoSettings(t *testing.T) {
	environ := []string{"WARREN_PROT=1"}
	for _, service := range []string{"WARREN", "WARREN_METRICS", "RABBITMQ", "RABBITMQ_NODE", "RABBITMQ_DIST"} {
		for link := range strings.FieldsSeq("SERVICE_HOST=10.0.0.1 SERVICE_PORT=1 SERVICE_PORT_AMQP=1 PORT=tcp://10.0.0.1:1 PORT_1_TCP=tcp://10.0.0.1:1 PORT_1_TCP_PORT=1") {
			environ = append(environ, service+"_"+link)
		}
	}
	v, err := Load(Sources{Environ: environ})
	if err != nil {
		t.Fatal(err)
	}
	if len(v.Warnings) != 1 || !strings.Contains(v.Warnings[0], "WARREN_PROT") {
		t.Errorf("warnings: %q", v.Warnings)
	}
	v, err = Load(Sources{Environ: []string{"RABBITMQ_NODE_SERVICE_HOST=10.0.0.1", "RABBITMQ_NODE_PORT=5673"}})
	if err != nil || v.Number("node_port") != 5673 {
		t.Errorf("a port that is set beside a Service of that name is not taken: %v", err)
	}
}
