// Package balance writes configurations of load balancers in front of a cluster: HAProxy, and keepalived for virtual addresses that move
// between two of them.
package balance

import "regexp"

// unusual matches the characters that a server's name must not have.
var unusual = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// safeName turns a name that a user gave into one that balancers accept.
func safeName(name string) string { return unusual.ReplaceAllString(name, "-") }

// HealthPort is where a balancer reports, on its own machine, whether it can serve.
const HealthPort = 15670
