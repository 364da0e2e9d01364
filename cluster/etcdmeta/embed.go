package etcdmeta

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/rs/zerolog"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// EmbeddedMaxOps and EmbeddedMaxBytes are an embedded member's limits for one transaction.
const (
	EmbeddedMaxOps   = 100_000
	EmbeddedMaxBytes = 64 << 20
)

// EmbedOptions describe a member of etcd that runs in this process.
type EmbedOptions struct {
	Name      string // of the member, as in Members
	Dir       string // its data directory
	ClientURL string // where it listens for clients, such as "http://127.0.0.1:2379"
	PeerURL   string // where it listens for other members
	// The advertised URLs, if they differ from those it listens on.
	ClientAddress, PeerAddress string
	// Members is the initial cluster: "name=peer URL" of each initial member, separated by commas. Empty: only this member.
	Members string
	// Joining: the cluster exists already, so a member without data never founds one. Grow has to add it first.
	Joining bool
	// Alone forces a new cluster of only this member, with its own data, whatever the others have. They must not return with their data.
	Alone bool
	TLS   *EmbedTLS // nil: unencrypted
	// Guard wraps the listener at PeerURL. Nil: it is not wrapped.
	Guard func(*net.TCPListener) net.Listener
	// Failed is called if the member has stopped accepting clients, as etcd does for good after one error of its listener. It may be nil.
	Failed func(error)
	// MaxOps is the member's limit of operations in one transaction. Default EmbeddedMaxOps.
	MaxOps uint
	// MaxBytes is the member's limit of bytes in one transaction. Default EmbeddedMaxBytes.
	MaxBytes uint
	// Quota is how many bytes the member's database may have. Default 8 GiB; with 32 bits, 224 MiB.
	Quota  int64
	Logger zerolog.Logger
}

// Endpoint is where clients reach the member.
func (o *EmbedOptions) Endpoint() string { return cmp.Or(o.ClientAddress, o.ClientURL) }

// advertised returns the URLs at which others reach the member.
func (o *EmbedOptions) advertised() (client, peer string) {
	return o.Endpoint(), cmp.Or(o.PeerAddress, o.PeerURL)
}

// ErrNotLost is returned for a member that can reach a quorum.
var ErrNotLost = errors.New("most members of etcd can be reached from here: nothing is lost")

// ErrRemoved is returned for a member that the others have removed from their cluster. GiveUpOthers removes those of surviving nodes too.
var ErrRemoved = errors.New("the cluster has forgotten this node, and removed its member of etcd " +
	"(if warren cluster recover did that, keep the data here, and follow docs/cluster.md instead)")

// RemovedError is ErrRemoved, with the client URLs of the other voters as the member last knew them.
type RemovedError struct{ Others []string }

// Error implements error.
func (*RemovedError) Error() string { return ErrRemoved.Error() }

// Unwrap returns ErrRemoved.
func (*RemovedError) Unwrap() error { return ErrRemoved }

// errBehind is returned for a member that does not become ready though it has found a leader.
var errBehind = errors.New("the embedded etcd found a leader, and has not caught up with it in time (its link or disk may be too slow, or others have stopped)")

// errNoVote is returned for a learner that finds no leader.
var errNoVote = errors.New("this member has no vote yet, so that only another can recover the cluster")

// lookTime is how long a member waits for a quorum before it gives up on the others.
const lookTime = 10 * time.Second

// GiveUpOthers turns a stopped member into a single-member cluster with its own data, after trying in vain to reach a quorum.
func GiveUpOthers(ctx context.Context, o EmbedOptions) error {
	if o.Fresh() {
		return fmt.Errorf("%s has no data of etcd", o.Dir)
	}
	looking, stop := context.WithTimeout(ctx, lookTime)
	defer stop()
	e, err := Embed(looking, o)
	if err == nil {
		defer e.Close()
		if e.decides() { // it is already the only voter
			return nil
		}
		return ErrNotLost
	}
	if looking.Err() == nil || errors.Is(err, errBehind) || errors.Is(err, errNoVote) {
		return err
	}
	o.Alone = true
	if e, err = Embed(ctx, o); err != nil {
		return err
	}
	e.Close()
	return nil
}

// EmbedTLS names the files of a member's mutual TLS, for clients and peers alike.
type EmbedTLS struct {
	CertFile, KeyFile, CAFile string
	// Certificate, if not nil, is asked at every handshake in place of CertFile and KeyFile, which may be wrong by then.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
}

// Dial connects to etcd. Endpoints are URLs.
func Dial(c clientv3.Config) (*clientv3.Client, error) {
	if c.Logger == nil {
		c.Logger = zap.NewNop()
	}
	if c.MaxCallSendMsgSize == 0 { // the client's default limit is below that of servers
		c.MaxCallSendMsgSize = EmbeddedMaxBytes
	}
	c.DialOptions = append(c.DialOptions, grpc.WithConnectParams(grpc.ConnectParams{ // leases expire soon after etcd is back
		Backoff:           backoff.Config{BaseDelay: pauseLeast, Multiplier: 1.5, Jitter: 0.2, MaxDelay: time.Second},
		MinConnectTimeout: pauseMost,
	}))
	client, err := clientv3.New(c)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	return client, nil
}
