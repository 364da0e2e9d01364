package clustered

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"
)

// A node uses the member of etcd in its own process. That member may be unusable while others work: it is cut off from etcd's leader, or
// its disk hangs. Then the node uses another member, and so keeps its lease and can still declare.

const (
	// memberTime is how often the node's own member is checked, and how long a member has to answer.
	memberTime = time.Second
	// recoveredAfter is how often in a row the node's own member has to answer before it is used again.
	recoveredAfter = 5
)

// chooseMember keeps the node connected to a member of etcd that answers, until ctx ends.
func (n *Node) chooseMember(ctx context.Context) {
	if n.Embed == nil || !slices.Equal(n.Endpoints, []string{n.Embed.Endpoint()}) { // the settings name the endpoints
		return
	}
	every := time.NewTicker(memberTime)
	defer every.Stop()
	for answers := 0; ; {
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
		if answers++; !inTime(ctx, n.etcd.Follows) {
			answers = 0
		}
		switch {
		case answers == recoveredAfter:
			n.useMember("")
		case answers == 0 && (n.standby() == "" || !inTime(ctx, n.reach)):
			if other := n.findMember(ctx); ctx.Err() == nil {
				n.useMember(other)
			}
		}
	}
}

func inTime(ctx context.Context, ask func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, memberTime)
	defer cancel()
	return ask(ctx) == nil
}

// findMember returns the URL of a member that answers while the node's own does not, or "". The latter is checked again, since after an
// election all members answer.
func (n *Node) findMember(ctx context.Context) string {
	url := n.nextMember(ctx, n.etcd.Others())
	if url == "" || inTime(ctx, n.etcd.Follows) {
		return ""
	}
	return url
}

// nextMember returns the next of urls that answers, or "". The standby that has failed comes last: over a link that loses large packets,
// it answers on every new connection.
func (n *Node) nextMember(ctx context.Context, urls []string) string {
	next := slices.Index(urls, n.standby()) + 1
	for _, url := range slices.Concat(urls[next:], urls[:next]) {
		if inTime(ctx, func(ctx context.Context) error { return n.reachAt(ctx, url) }) {
			return url
		}
	}
	return ""
}

// reachAt is like reach, through one given member. It reads the witness, because a member of another cluster may have taken over the address.
func (n *Node) reachAt(ctx context.Context, url string) error {
	witness := n.witness.Load()
	response, err := n.getAt(ctx, url, witness.Key)
	if err == nil && (len(response.Kvs) == 0 || !bytes.Equal(response.Kvs[0].Value, witness.Value)) {
		return fmt.Errorf("etcd at %s does not know this node", url)
	}
	return err
}

// standby returns the URL of the member that is used in place of the node's own, or "".
func (n *Node) standby() string {
	if now := n.client.Endpoints(); len(now) == 1 && !slices.Equal(now, n.Endpoints) {
		return now[0]
	}
	return ""
}

// useMember switches to the member at a URL; "" is the node's own.
func (n *Node) useMember(url string) {
	if url == n.standby() {
		return
	}
	if url == "" {
		url = n.Embed.Endpoint()
		n.Logger.Info().Msg("the node uses its own member of etcd again")
	} else {
		n.Logger.Warn().Str("etcd", url).Msg("the node's own member of etcd does not answer: it uses another")
	}
	n.ways.Leave(func() { n.client.SetEndpoints(url) })
}
