package etcdmeta

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/cluster/hosts"
	"github.com/warrenmq/warren/store/meta"
)

// A list of members only founds a cluster. A member that comes later, or again after it was removed, has to be added to the running one.

const (
	askTime      = 2 * time.Second // for the listed members to answer
	askBytesMost = 1 << 20
)

// knownMember is a member as another one knows it. It has client URLs once it has run.
type knownMember struct {
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	IsLearner  bool     `json:"isLearner"`
}

// FindRunning asks the others in Members whether a member without data comes too late to found the cluster, and returns the client URLs for
// Grow if so. It fails with an error for which Away is true if that cannot be told yet, or the member is no founder and no cluster runs.
func (o *EmbedOptions) FindRunning(ctx context.Context, secure *tls.Config) ([]string, error) {
	others, listed := o.otherFounders()
	answers := askMembers(ctx, others, secure)
	_, own := o.advertised()
	answered, late := false, false
	for _, a := range answers {
		if urls := urlsToJoin(a.members, own); len(urls) > 0 {
			return urls, nil
		}
		answered, late = answered || len(a.members) > 0, late || a.late
	}
	switch at := strings.Join(others, ", "); {
	case !listed:
		return nil, fmt.Errorf("%w: %s is not in etcd_members, so it joins their cluster, which does not answer at %s", meta.ErrUnavailable, o.Name, at)
	case late && !answered: // a member that has lost its data would pass for itself, and vote without what it has acknowledged
		return nil, fmt.Errorf("%w: a member of etcd at %s listens, but does not say whether the cluster has begun", meta.ErrUnavailable, at)
	}
	return nil, nil
}

// otherFounders returns the peer URLs of the others in Members, and whether this member is in it.
func (o *EmbedOptions) otherFounders() (urls []string, listed bool) {
	_, own := o.advertised()
	for one := range strings.SplitSeq(o.Members, ",") {
		if name, url, _ := strings.Cut(one, "="); name == o.Name || url == own {
			listed = true
		} else {
			urls = append(urls, url)
		}
	}
	return urls, listed
}

// urlsToJoin returns the client URLs of the voters other than the one at a peer URL; none if that is a founder that has yet to start.
func urlsToJoin(members []knownMember, own string) (urls []string) {
	for _, m := range members {
		switch self := slices.Contains(m.PeerURLs, own); {
		case m.IsLearner:
		case !self:
			urls = append(urls, m.ClientURLs...)
		case len(m.ClientURLs) == 0:
			return nil
		}
	}
	return urls
}

// memberList is what a member answers when it is asked for the members.
type memberList struct {
	members []knownMember
	late    bool // it has accepted the connection, and not answered in time
}

// askMembers asks the members at some peer URLs, all at once.
func askMembers(ctx context.Context, peers []string, secure *tls.Config) []memberList {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers := make([]memberList, len(peers))
	var asks sync.WaitGroup
	for i, peer := range peers {
		asks.Go(func() { answers[i] = askMember(ctx, peer, secure) })
	}
	asks.Wait()
	return answers
}

func askMember(ctx context.Context, peer string, secure *tls.Config) memberList {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, peer+"/members", http.NoBody)
	if err != nil { // etcd says what is wrong with the list
		return memberList{}
	}
	conn, err := hosts.Dial(ctx, "tcp", request.URL.Host)
	if err != nil {
		return memberList{}
	}
	defer conn.Close()
	transport := &http.Transport{TLSClientConfig: secure, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	var members []knownMember
	response, err := transport.RoundTrip(request)
	if err == nil {
		err = errors.Join(json.NewDecoder(io.LimitReader(response.Body, askBytesMost)).Decode(&members), response.Body.Close())
	}
	if err != nil {
		return memberList{late: ctx.Err() != nil}
	}
	return memberList{members: members}
}
