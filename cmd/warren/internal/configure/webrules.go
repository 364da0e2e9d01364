package configure

import (
	"github.com/warrenmq/warren/broker/management"
	"github.com/warrenmq/warren/broker/settings"
)

// webHeaders maps settings to the headers that they set in the HTTP API's responses.
var webHeaders = map[string]string{
	"management.hsts.policy": "Strict-Transport-Security", "management.csp.policy": "Content-Security-Policy",
	"management.headers.content_type_options": "X-Content-Type-Options", "management.headers.frame_options": "X-Frame-Options",
	"management.headers.xss_protection": "X-Xss-Protection", "management.headers.referrer_policy": "Referrer-Policy",
}

// managementRules are what the settings say about the HTTP API.
func managementRules(v *settings.Values, failed func(error)) (r management.Rules, err error) {
	r = management.Rules{
		BodyMax: v.Number("management.http.max_body_size"), PrivateReference: v.Boolean("management.require_auth_for_api_reference"),
		FixedOperatorPolicies: v.Boolean("management.restrictions.operator_policy_changes.disabled"), Headers: map[string]string{},
		FixedReplicas: v.Boolean("management.restrictions.quorum_queue_replica_operations.disabled"), HideAllow: v.Boolean("management.http.hide_allow_header"),
		Gets: management.GetLimits{Messages: v.Number("management.polling_consumer.max_messages"), Bytes: v.Size("management.polling_consumer.max_payload_bytes")},
	}
	if !v.Said("management.cors.allow_origins") {
		r.Origins = management.Origins{Allowed: texts(v, "management.cors.allow_origins.$name"), MaxAge: v.Number("management.cors.max_age")}
	}
	var proxy *tokenProxy
	if r.Login, proxy, err = pageLogin(v, failed); proxy != nil {
		r.Tokens = proxy
	}
	for key, header := range webHeaders {
		if v.Said(key) {
			r.Headers[header] = v.Text(key)
		}
	}
	return r, err
}
