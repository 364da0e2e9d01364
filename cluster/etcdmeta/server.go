//go:build !noetcd

package etcdmeta

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"expvar"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store/pemfile"
)

// CanEmbed reports whether this build includes an etcd server.
const CanEmbed = true

// logFileBytes is the size of a file of etcd's log. etcd allocates each at once, whatever a disk alarm says. If that fails, it ends the
// process one file later, even if there is room by then. Its own 64 MB are more than the alarm keeps free by default.
const logFileBytes = 8 << 20

func init() { wal.SegmentSizeBytes = logFileBytes }

// embeddedQuota returns the largest quota that etcd recommends. It maps a tenth more than that into memory, for which 32 bits are too few.
func embeddedQuota() int64 {
	if strconv.IntSize == 32 {
		return 224 << 20
	}
	return 8 << 30
}

// Embedded is a member of etcd in this process.
type Embedded struct {
	server *embed.Etcd
	peers  *peerPort
	stop   context.CancelFunc // stops the goroutines of runs
	runs   sync.WaitGroup
}

// joinRaces begin the errors of a new member if the others have stopped or changed since Grow. etcd has no types for them.
var joinRaces = []string{"cannot fetch cluster info from peer urls", "error validating peerURLs"}

// joinError marks the errors of a new member after which a retry may succeed.
func joinError(err error) error {
	begins := func(text string) bool { return strings.HasPrefix(err.Error(), text) }
	switch {
	case begins("incompatible with current running cluster"):
		return ErrVersion
	case slices.ContainsFunc(joinRaces, begins):
		return unavailable(err)
	}
	return err
}

// Embed starts a member, and waits until it serves, which needs a majority of the members. If it fails with an error for which Away is
// true, Grow and Embed may be called again.
func Embed(ctx context.Context, o EmbedOptions) (*Embedded, error) {
	config, err := o.config()
	if err == nil {
		err = o.checkReadable()
	}
	if err != nil {
		return nil, err
	}
	if o.blank() {
		if err := os.RemoveAll(filepath.Dir(o.logDir())); err != nil {
			return nil, err
		}
	}
	peers, err := listenForPeers(config, o.Guard)
	if err != nil {
		return nil, fmt.Errorf("starting the embedded etcd: %w", err)
	}
	server, err := embed.StartEtcd(config)
	if err != nil {
		peers.close()
		if o.Joining {
			err = joinError(err)
		}
		return nil, fmt.Errorf("starting the embedded etcd: %w", err)
	}
	led := server.Server.LeaderChangedNotify()
	peers.serve(server)
	e := &Embedded{server: server, peers: peers}
	running := e.tend(context.WithoutCancel(ctx), config.QuotaBackendBytes, o.Logger)
	hurried, stop := context.WithCancel(ctx)
	defer stop()
	go e.forceElection(hurried)
	select {
	case <-server.Server.ReadyNotify():
		e.runs.Go(func() { e.watchListeners(running, &o) })
		return e, nil
	case err := <-server.Err():
		defer e.Close()
		select {
		case <-server.Server.StoppingNotify(): // it stops by itself only when the others reject it
			return nil, &RemovedError{Others: e.Others()}
		default:
			return nil, fmt.Errorf("the embedded etcd ended: %w", err)
		}
	case <-ctx.Done():
		why := e.whyLate(&o, led)
		server.Server.HardStop() // Close would keep waiting for a quorum
		e.Close()
		return nil, fmt.Errorf("%w: %w", why, ctx.Err())
	}
}

// whyLate returns why the member is not ready. led is closed once it has found a leader: on a congested link it often loses it again.
func (e *Embedded) whyLate(o *EmbedOptions, led <-chan struct{}) error {
	s := e.server.Server
	select {
	case <-led:
		return errBehind
	default:
	}
	if s.Leader() != 0 {
		return errBehind
	}
	err := errors.New("the embedded etcd finds no majority of its members" + e.whereabouts(o))
	if self := s.Cluster().Member(s.MemberID()); self == nil || self.IsLearner {
		return fmt.Errorf("%w; %w", err, errNoVote)
	}
	return err
}

// whereabouts says, for an error message, where the members are expected, and what to do if this one is elsewhere.
func (e *Embedded) whereabouts(o *EmbedOptions) string {
	var list []string
	advice := ""
	_, peer := o.advertised()
	for _, m := range e.server.Server.Cluster().Members() {
		list = append(list, m.Name+"="+strings.Join(m.PeerURLs, ","))
		if m.ID == e.server.Server.MemberID() && !slices.Contains(m.PeerURLs, peer) {
			advice = "; this one has moved to " + peer + ": if others have moved too, give all their former addresses, and move one at a time"
		}
	}
	slices.Sort(list)
	return " (" + strings.Join(list, ", ") + advice + ")"
}

// tend keeps the member within its quota, and taking requests, until it is closed. The returned context ends then.
func (e *Embedded) tend(ctx context.Context, quota int64, logger zerolog.Logger) context.Context {
	ctx, e.stop = context.WithCancel(ctx)
	disk := func() (vfs.DiskUsage, error) { return vfs.Default.GetDiskUsage(e.server.Config().Dir) }
	r, every := &quotaKeeper{server: e.server.Server, quota: float64(quota), disk: disk, logger: logger}, roomEvery
	e.runs.Go(func() { r.keep(ctx, every) })
	e.runs.Go(func() { e.followSnapshots(ctx) })
	return ctx
}

// watchListeners calls o.Failed if a listener for clients ends before ctx does. etcd tells the cause of a failed accept only when it is closed.
func (e *Embedded) watchListeners(ctx context.Context, o *EmbedOptions) {
	select {
	case err := <-e.server.Err():
		if o.Failed != nil {
			o.Failed(fmt.Errorf("the embedded etcd no longer accepts clients at %s (%w), as after a lack of memory for sockets: start the node again", o.ClientURL, err))
		}
	case <-ctx.Done():
	}
}

// backlogMax is how many committed entries a member may have left to apply before etcd refuses its requests.
const backlogMax = 5000

// followSnapshots proposes an entry without effect after a snapshot, until ctx ends. etcd counts a snapshot from the leader as applied only
// with the next entry. Until then it refuses all changes through this member, even the one that makes it ready, so in an idle cluster for ever.
func (e *Embedded) followSnapshots(ctx context.Context) {
	s := e.server.Server
	self := uint64(s.MemberID())
	read, _ := proto.Marshal(&etcdserverpb.InternalRaftRequest{Header: &etcdserverpb.RequestHeader{}, AuthStatus: &etcdserverpb.AuthStatusRequest{}})
	for next := time.Tick(time.Second); ; {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
		if s.CommittedIndex() > s.AppliedIndex()+backlogMax {
			_ = s.Process(ctx, &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: &self, To: &self, Entries: []*raftpb.Entry{{Data: read}}}) // retried at the next tick
		}
	}
}

// hurryEvery is how often a sole voter is told to campaign.
var hurryEvery = 5 * time.Millisecond

// forceElection makes a sole voter campaign immediately: by itself it waits for up to a second, during which its clients are blocked. It
// repeats that until the member is ready, since the member may not know its membership yet.
func (e *Embedded) forceElection(ctx context.Context) {
	s := e.server.Server
	ticker := time.NewTicker(hurryEvery)
	defer ticker.Stop()
	for {
		select {
		case <-s.ReadyNotify():
			return
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if e.replayed() && e.decides() {
			self := uint64(s.MemberID())
			_ = s.Process(ctx, &raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &self, To: &self}) // retried at the next tick
		}
	}
}

// replayed reports whether raft knows that the whole log is applied. Until then it would read the log before it campaigns, and panic if the
// member has compacted it meanwhile. etcd exposes the status of raft only as an expvar, for the member that started last.
func (e *Embedded) replayed() bool {
	status, _ := expvar.Get("raft.status").(expvar.Func)().(raft.Status)
	return status.ID == uint64(e.server.Server.MemberID()) && status.Applied >= status.GetCommit()
}

// decides reports whether this member is the only voter.
func (e *Embedded) decides() bool {
	voters := slices.DeleteFunc(e.server.Server.Cluster().Members(), func(m *membership.Member) bool { return m.IsLearner })
	return len(voters) == 1 && voters[0].ID == e.server.Server.MemberID()
}

func (o *EmbedOptions) config() (*embed.Config, error) {
	c := embed.NewConfig()
	c.Name, c.Dir = o.Name, o.Dir
	c.MaxTxnOps, c.MaxRequestBytes = cmp.Or(o.MaxOps, EmbeddedMaxOps), cmp.Or(o.MaxBytes, EmbeddedMaxBytes)
	c.AutoCompactionMode, c.AutoCompactionRetention = embed.CompactorModeRevision, "100000"
	c.QuotaBackendBytes = cmp.Or(o.Quota, embeddedQuota())
	client, err := urls(o.ClientURL)
	if err != nil {
		return nil, err
	}
	peer, err := urls(o.PeerURL)
	if err != nil {
		return nil, err
	}
	c.ListenClientUrls, c.ListenPeerUrls = client, peer
	clientAt, peerAt := o.advertised()
	if c.AdvertiseClientUrls, err = urls(clientAt); err != nil {
		return nil, err
	}
	if c.AdvertisePeerUrls, err = urls(peerAt); err != nil {
		return nil, err
	}
	c.InitialCluster = o.Members
	if c.InitialCluster == "" {
		c.InitialCluster = c.InitialClusterFromName(o.Name)
	}
	c.ForceNewCluster = o.Alone
	c.ClusterState = embed.ClusterStateFlagNew
	if o.Joining {
		c.ClusterState = embed.ClusterStateFlagExisting
	}
	if t := o.TLS; t != nil {
		if err := cmp.Or(pemfile.Unmarked(t.CertFile), pemfile.Unmarked(t.KeyFile), pemfile.Unmarked(t.CAFile)); err != nil {
			return nil, fmt.Errorf("the embedded etcd cannot use its certificates: %w", err)
		}
		c.ClientTLSInfo.CertFile, c.ClientTLSInfo.KeyFile, c.ClientTLSInfo.TrustedCAFile = t.CertFile, t.KeyFile, t.CAFile
		c.ClientTLSInfo.ClientCertAuth = true
		if t.Certificate != nil {
			t.bypassFiles(c)
		}
		c.PeerTLSInfo = c.ClientTLSInfo
		// A member is identified by its certificate, not by its source address, which may be translated (NAT).
		c.PeerTLSInfo.SkipClientSANVerify = true
	}
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(serverLog(o.Logger), zap.WithPanicHook(panicAdvice{o})))
	return c, c.Validate()
}

// bypassFiles makes a member show t.Certificate. etcd takes only names of files, which it reads at every handshake and gives to a function
// that it does not export. If a new version lacks that field, this panics in every test with TLS.
func (t *EmbedTLS) bypassFiles(c *embed.Config) {
	c.ClientTLSInfo.CertFile, c.ClientTLSInfo.KeyFile = os.DevNull, os.DevNull
	parse := reflect.ValueOf(&c.ClientTLSInfo).Elem().FieldByName("parseFunc")
	reflect.NewAt(parse.Type(), parse.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(func(_, _ []byte) (tls.Certificate, error) {
		current, err := t.Certificate(nil)
		if err != nil {
			return tls.Certificate{}, err
		}
		return *current, nil
	}))
}

func urls(list string) ([]url.URL, error) {
	var all []url.URL
	for one := range strings.SplitSeq(list, ",") {
		u, err := url.Parse(one)
		if err != nil {
			return nil, fmt.Errorf("address of the embedded etcd: %w", err)
		}
		if u.Host == "" {
			return nil, errors.New("an address of the embedded etcd has no host: " + one)
		}
		all = append(all, *u)
	}
	return all, nil
}

// Learner reports whether the member is still a learner, and returns its ID.
func (e *Embedded) Learner() (bool, uint64) {
	return e.server.Server.IsLearner(), uint64(e.server.Server.MemberID())
}

// Follows waits until the member has applied all that the leader has committed.
func (e *Embedded) Follows(ctx context.Context) error {
	return e.server.Server.LinearizableReadNotify(ctx)
}

// Others returns the client URLs of the other voters.
func (e *Embedded) Others() (list []string) {
	for _, m := range e.server.Server.Cluster().Members() {
		if !m.IsLearner && m.ID != e.server.Server.MemberID() {
			list = append(list, m.ClientURLs...)
		}
	}
	return list
}

// handOverTime is how long a leader that stops waits for its successor, which may be stopping too. By then the others would have elected
// one; etcd itself waits for 7 s.
const handOverTime = 2 * time.Second

// Close stops the member.
func (e *Embedded) Close() {
	e.stop()
	e.runs.Wait()
	// etcd closes these listeners after its clients' last request, which must not meet a stopped server, and before it hands over.
	e.server.Clients = append(e.server.Clients, closeHook{do: func() { time.AfterFunc(handOverTime, e.server.Server.HardStop) }})
	e.server.Close()
	e.peers.close()
}

// closeHook is a listener that can only be closed.
type closeHook struct {
	net.Listener
	do func()
}

func (h closeHook) Close() error {
	h.do()
	return nil
}
