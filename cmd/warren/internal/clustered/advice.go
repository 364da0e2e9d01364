package clustered

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// advise adds the settings to look at to an error with which etcd has refused this node. It returns other errors, and nil, as they are.
func (n *Node) advise(err error) error {
	switch {
	case etcdmeta.Refused(err):
		return fmt.Errorf("%w; check etcd_user and etcd_password, which are read only at the start, and that the user may read and write "+
			"the keys that begin with %s (etcd_prefix)", err, n.Prefix)
	case errors.Is(err, etcdmeta.ErrIdentity) && n.Embed == nil:
		return fmt.Errorf("%w; check etcd_endpoints and etcd_tls; what etcd_tls leaves out is taken from the cluster's certificates", err)
	}
	return err
}

// repeatPause is the pause between two log lines with the same reason for waiting.
const repeatPause = 10 * time.Second

// logWait logs why a node that starts waits for etcd.
func (n *Node) logWait(ctx context.Context, why error) {
	switch {
	case errors.Is(why, etcdmeta.ErrDiffers):
		n.Logger.Error().Err(why).Msg("the node waits for two members that agree before it starts")
	case errors.Is(why, etcdmeta.ErrVersion):
		n.Logger.Warn().Err(why).Msg("the node waits for a version of etcd that it can join")
	case errors.Is(why, rpctypes.ErrNoSpace):
		n.Logger.Warn().Err(why).Msg(`the node waits for room in etcd before it starts: see "When etcd is full" in docs/cluster.md`)
	default:
		n.Logger.Warn().Err(why).Strs("endpoints", n.Endpoints).AnErr("dialling", undialled(ctx, n.Endpoints)).
			Msg("etcd does not answer: the node waits for it before it starts")
	}
}

// dialTime bounds the attempts of undialled.
const dialTime = time.Second

// undialled returns why endpoints of etcd accept no connection, such as a name that does not resolve: etcd's client only times out.
func undialled(ctx context.Context, endpoints []string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	failures := make([]error, len(endpoints))
	var dials sync.WaitGroup
	for i, endpoint := range endpoints {
		dials.Go(func() {
			conn, err := dialDirectly(ctx, addressOf(endpoint))
			if failures[i] = err; err == nil {
				_ = conn.Close()
			}
		})
	}
	dials.Wait()
	return errors.Join(failures...)
}
