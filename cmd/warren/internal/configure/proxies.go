package configure

import (
	"net/http"
	"net/url"
	"os"

	"golang.org/x/net/http/httpproxy"
)

// Containers often inherit HTTP_PROXY and HTTPS_PROXY. RabbitMQ ignores them, so operators have not listed its nodes and its authentication
// services in NO_PROXY. Warren connects to these directly too.

// IgnoreProxies makes the whole process connect directly, except where it uses ByProxy. It must be called before any request is made:
// net/http reads the variables once, and the embedded etcd has no other switch. Child processes still inherit the variables.
func IgnoreProxies() {
	for _, name := range []string{"NO_PROXY", "no_proxy"} { // which of them wins depends on the version of Go
		if before, set := os.LookupEnv(name); set {
			defer func() { _ = os.Setenv(name, before) }()
		} else {
			defer func() { _ = os.Unsetenv(name) }()
		}
		_ = os.Setenv(name, "*") // these fail only for invalid names
	}
	_, _ = http.ProxyFromEnvironment(&http.Request{URL: &url.URL{}})
}

// ByProxy returns the proxy that the variables name for a request. It is for services whose own clients honour them.
func ByProxy(r *http.Request) (*url.URL, error) {
	return httpproxy.FromEnvironment().ProxyFunc()(r.URL)
}
