package configure

import (
	"net/http"
	"net/url"
	"os"

	"golang.org/x/net/http/httpproxy"
)

// Containers often inherit HTTP_PROXY and HTTPS_PROXY. RabbitMQ ignores them, so nobody has listed its nodes and its services for logins
// in NO_PROXY. A broker connects to these directly too.

// IgnoreProxies has all of the process connect directly from now on, unless it asks ByProxy. It is called before any request is made: net/http
// reads the variables once, and the embedded etcd has no other switch. Child processes keep them.
func IgnoreProxies() {
	const name = "NO_PROXY"
	before, set := os.LookupEnv(name)
	_ = os.Setenv(name, "*") // it fails only for names that are none
	_, _ = http.ProxyFromEnvironment(&http.Request{URL: &url.URL{}})
	if set {
		_ = os.Setenv(name, before)
	} else {
		_ = os.Unsetenv(name)
	}
}

// ByProxy returns the proxy that the variables name for a request. It is for services whose own clients follow them.
func ByProxy(r *http.Request) (*url.URL, error) {
	return httpproxy.FromEnvironment().ProxyFunc()(r.URL)
}
