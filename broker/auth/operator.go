package auth

import (
	"crypto/rand"
	"crypto/subtle"
)

// operatorName is the name of the local administrator. It is not a user in the metadata.
const operatorName = "rmq-cli"

// Operator returns the credentials of the local administrator. They allow everything and exist only in this process. A caller that passes
// them on is responsible for authenticating the recipient.
func (a *Authority) Operator() (user, password string) {
	a.operatorOnce.Do(func() { a.operatorKey = rand.Text() })
	return operatorName, a.operatorKey
}

// operator reports whether these are the operator's credentials.
func (a *Authority) operator(user, password string) bool {
	name, key := a.Operator()
	return user == name && subtle.ConstantTimeCompare([]byte(password), []byte(key)) == 1
}

// IsOperator reports whether the principal may do everything without being a user.
func (p Principal) IsOperator() bool { return p.operator }
