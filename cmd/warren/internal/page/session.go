package page

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// credentials are what a session holds: a name with a password, or a token.
type credentials struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
	Until    int64  `json:"until,omitempty"` // seconds since the epoch
}

// setOn puts the credentials into a request for the API.
func (c *credentials) setOn(r *http.Request) {
	if c.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.Token)
		return
	}
	r.SetBasicAuth(c.User, c.Password)
}

// sealer returns the cipher for sessions.
func (p *Page) sealer() cipher.AEAD {
	key := p.Key()
	block, err := aes.NewCipher(key[:])
	if err != nil {
		bug("the key of sessions is none: %v", err)
	}
	sealer, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		bug("sessions cannot be sealed: %v", err)
	}
	return sealer
}

// paddedTo is the multiple to which sessions are padded, so that their length reveals nothing about the password.
const paddedTo = 128

func (p *Page) seal(c *credentials) string {
	text, err := json.Marshal(c) //nolint:gosec // nobody sees it unsealed
	if err != nil {
		bug("credentials cannot be written: %v", err)
	}
	text = append(text, strings.Repeat(" ", paddedTo-len(text)%paddedTo)...)
	return base64.RawURLEncoding.EncodeToString(p.sealer().Seal(nil, nil, text, nil)) //nolint:gosec // it makes a nonce
}

// open returns a session's credentials; ok is false if it is not from this cluster, or has expired.
func (p *Page) open(sealed string) (c credentials, ok bool) {
	data, err := base64.RawURLEncoding.DecodeString(sealed)
	if err != nil {
		return c, false
	}
	text, err := p.sealer().Open(nil, nil, data, nil)
	if err != nil || json.Unmarshal(text, &c) != nil {
		return c, false
	}
	return c, p.Clock().Unix() < c.Until
}

// A browser keeps 4,096 bytes in a cookie: a session that is longer, because its token is, goes into several.
const (
	cookieMax  = 3800
	cookiesMax = 12
)

// cookie returns the name of a part of the session. Browsers share cookies between ports, so the name includes the port.
func cookie(r *http.Request, part int) string {
	_, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		port = "0" // the scheme's default port
	}
	return "warren-" + port + "-" + strconv.Itoa(part)
}

// overTLS reports whether the browser used TLS, which a proxy may have terminated.
func overTLS(r *http.Request) bool {
	return r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https"
}

// keep sets the cookies of a session, replacing those that the browser has; "" removes them.
func (p *Page) keep(w http.ResponseWriter, r *http.Request, sealed string) {
	for part := range cookiesMax {
		length := min(len(sealed), cookieMax)
		c := &http.Cookie{ //nolint:gosec // it is Secure where the connection is
			Name: cookie(r, part), Value: sealed[:length], Path: p.Prefix + "/", MaxAge: int(p.Life.Seconds()), HttpOnly: true, SameSite: http.SameSiteStrictMode,
			Secure: overTLS(r),
		}
		if sealed = sealed[length:]; length == 0 {
			if _, err := r.Cookie(c.Name); err != nil {
				return
			}
			c.MaxAge = -1
		}
		http.SetCookie(w, c)
	}
}

// addCredentials puts the credentials of the session, if there is one, into a request for the API.
func (p *Page) addCredentials(r *http.Request) {
	var sealed strings.Builder
	for part := range cookiesMax {
		c, err := r.Cookie(cookie(r, part))
		if err != nil {
			break
		}
		sealed.WriteString(c.Value)
	}
	if sealed.Len() == 0 || r.Header.Get("Authorization") != "" {
		return
	}
	if c, ok := p.open(sealed.String()); ok { // otherwise the API rejects the request as unauthenticated
		c.setOn(r)
	}
}
