package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/discovery"
	"github.com/warrenmq/warren/cmd/warren/internal/owner"
	"github.com/warrenmq/warren/store"
)

var errClusterUsage = errors.New("usage: warren cluster init [--authority FILE] [FLAGS] | token [--valid TIME] [--revoke] [FLAGS] | join TOKEN ADDRESS [FLAGS] | recover [--force] [FLAGS]")

// clusterCall is a warren cluster command: its own flags, its arguments, and the settings of the node.
type clusterCall struct {
	authority string // a file to adopt
	valid     time.Duration
	revoke    bool
	force     bool
	args      []string
	values    *settings.Values
	dir       authority.Dir
	out       io.Writer
}

// clusterCommand runs warren cluster, which prepares this node's directory for a cluster.
func clusterCommand(args []string, out io.Writer) error {
	if len(args) == 0 {
		return errClusterUsage
	}
	configure.IgnoreProxies()
	c := &clusterCall{valid: authority.TokenLife, out: out}
	if err := c.parse(args[1:]); err != nil {
		return err
	}
	err := c.run(args[0])
	if dir := c.values.Text("data_dir"); mayExist(dir) {
		err = cmp.Or(err, owner.GiveBack(dir)) // under sudo, or docker exec
	}
	return err
}

func (c *clusterCall) run(command string) error {
	switch {
	case command == "init" && len(c.args) == 0:
		return c.init()
	case command == "token" && len(c.args) == 0:
		return c.token()
	case command == "join" && len(c.args) == 2:
		return c.join()
	case command == "recover" && len(c.args) == 0:
		return c.recover()
	}
	return errClusterUsage
}

// parse reads the flags of the command and those of the node, before, between and after the arguments.
func (c *clusterCall) parse(args []string) error {
	args, err := c.own(args)
	if err != nil {
		return err
	}
	from := configure.OwnSources()
	from.Flags = map[string]string{}
	for len(args) > 0 {
		flags, rest, err := settings.ReadFlags(args)
		if err != nil {
			return err
		}
		maps.Copy(from.Flags, flags)
		if args = rest; len(args) > 0 {
			c.args, args = append(c.args, args[0]), args[1:]
		}
	}
	if c.values, err = settings.Load(from); err != nil {
		return err
	}
	if _, err := store.FinishAside(c.values.Text("data_dir")); err != nil { // or a later one would move the command's files aside too
		return err
	}
	if plan := discovery.Read(c.values); plan != nil && plan.Obstacle == nil { // whatever the directory holds so far
		c.values = c.values.WithDefaults(plan.Defaults)
	} else if mayExist(byCookieFile(c.values)) {
		c.values, err = asMember(c.values)
	}
	c.dir = clusterDir(c.values)
	return err
}

// own takes the command's own flags out of its arguments.
func (c *clusterCall) own(args []string) (rest []string, err error) {
	for len(args) > 0 {
		given := args[0]
		flag, value, assigned := strings.Cut(given, "=")
		args = args[1:]
		switch {
		case flag == "--revoke" && !assigned:
			c.revoke = true
			continue
		case flag == "--force" && !assigned:
			c.force = true
			continue
		case flag != "--authority" && flag != "--valid":
			rest = append(rest, given)
			continue
		case !assigned && len(args) == 0:
			return nil, fmt.Errorf("the flag %s wants a value", flag)
		case !assigned:
			value, args = args[0], args[1:]
		}
		if flag == "--authority" {
			c.authority = value
		} else if c.valid, err = time.ParseDuration(value); err != nil || c.valid <= 0 {
			return nil, fmt.Errorf("--valid %s is no time; write one like 30m or 24h", value)
		}
	}
	return rest, nil
}

// certifiedNames are what the node's certificate is for: where others reach it.
func certifiedNames(v *settings.Values) (authority.Names, error) {
	if clusterAddress(v) == "" {
		return authority.Names{}, errors.New("give --cluster-listen, or --cluster-address: the certificate is for where others reach this node")
	}
	names, err := authority.NamesOf(certifiedAddresses(v)...)
	if errors.Is(err, authority.ErrNoAddress) {
		return names, fmt.Errorf("%w: give --cluster-address, --etcd-address, --etcd-peer-address as others reach it", err)
	}
	return names, err
}

// init creates the authority, or adopts the given one, and issues this node's certificate. Existing ones are kept.
func (c *clusterCall) init() error {
	names, err := certifiedNames(c.values)
	if err != nil {
		return err
	}
	var a *authority.Authority
	if c.authority != "" {
		a, err = c.dir.Adopt(c.authority)
	} else {
		a, err = c.create()
	}
	if err != nil {
		return err
	}
	made, err := c.dir.Issue(a, names, time.Now(), c.values.Duration("cluster_tls.lifetime"))
	if err != nil {
		return err
	}
	if !made {
		fmt.Fprintf(c.out, "%s holds the authority, so this node can give out tokens. Its certificate is in order as it is\n", c.dir)
		return nil
	}
	fmt.Fprintf(c.out, "%s holds this node's certificate\n", c.dir)
	if c.authority == "" {
		return c.token()
	}
	if o, _, err := clusterOptions(c.values, nil); err == nil && begins(&o) && !clustered.Known(o.Dir) {
		fmt.Fprintln(c.out, "this node has joined no cluster, and begins a new one when it starts. If it is to be in one that exists, run warren cluster join "+
			"before you start it. If no node there gives out tokens any more, run this command on one of them first")
	}
	return nil
}

// create returns the node's authority, or creates one for a new cluster. It refuses if the node has a certificate: a new authority would cut the node off.
func (c *clusterCall) create() (*authority.Authority, error) {
	if a, err := c.dir.Signer(); !errors.Is(err, authority.ErrNone) {
		return a, err
	}
	if c.dir.Belongs() || mayExist(c.dir.NodeFile()) || mayExist(c.dir.CAFile()) {
		return nil, fmt.Errorf("%s belongs to a cluster, and lacks the key of its authority: name a copy of authority.pem with --authority, "+
			"or run warren cluster join with a token of that cluster", c.dir)
	}
	return c.dir.Create(time.Now())
}

// token issues a token, or revokes all.
func (c *clusterCall) token() error {
	if c.revoke {
		if err := c.dir.Revoke(); err != nil {
			return err
		}
	}
	a, err := c.dir.Signer()
	if errors.Is(err, authority.ErrNone) {
		return fmt.Errorf("%s has no authority: tokens are given out and revoked where warren cluster init was called, with its --data-dir", c.dir)
	}
	if err != nil || c.revoke {
		return err
	}
	t, err := c.dir.NewToken(a, time.Now(), c.valid)
	if err != nil {
		return err
	}
	where := clusterAddress(c.values)
	if where == "" {
		_, err = fmt.Fprintln(c.out, t)
		return err
	}
	_, err = fmt.Fprintf(c.out, "while this node runs, and for %v, others join with\n\n  warren cluster join %s %s --cluster-listen ADDRESS\n\n", c.valid, t, where)
	return err
}

// join gets this node its certificate. The token may be given as @FILE, to keep it out of the process list.
func (c *clusterCall) join() error {
	text := c.args[0]
	if file, ok := strings.CutPrefix(text, "@"); ok {
		data, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		text = string(plaintext.Of(data))
	}
	t, err := authority.ParseToken(text)
	if err != nil {
		return err
	}
	dir := c.values.Text("data_dir")
	switch foreign, err := c.dir.Foreign(t); {
	case err != nil:
		return err
	case foreign && clustered.Known(dir): // it would keep its etcd, but could not reach its peers
		return fmt.Errorf("%s is a node of another cluster than the token's: run rabbitmqctl stop_app and reset first, or join with an empty "+
			"data directory. If it is of the token's cluster, and only its certificates are wrong, move %s away", dir, c.dir)
	}
	names, err := certifiedNames(c.values)
	if err != nil {
		return err
	}
	if err := c.dir.Join(context.Background(), t, c.args[1], names, time.Now()); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "%s holds this node's certificate, and where the cluster is\n", c.dir)
	return nil
}

// recover makes this node's member of etcd the only one, when the majority is lost for good.
func (c *clusterCall) recover() error {
	o, _, err := clusterOptions(c.values, nil)
	if err != nil {
		return err
	}
	if o.Embed == nil {
		return errors.New("this node has no etcd (etcd_embed): one that runs elsewhere is restored as its manual says")
	}
	if !c.force {
		return errors.New("the member of etcd on this node would be the only one, with what it has: what only other members had is lost, and they " +
			"must never be started again with their directories. If most of them are lost for good, stop this node, and say so: --force")
	}
	o.Embed.Logger = zerolog.New(c.out).Level(zerolog.Disabled)
	ctx, stop := context.WithTimeout(context.Background(), joinTime)
	defer stop()
	if err := etcdmeta.GiveUpOthers(ctx, *o.Embed); errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; stop this node first", err)
	} else if err != nil {
		return configure.ExplainCluster(c.values, err)
	}
	fmt.Fprintln(c.out, "the member of etcd on this node is the only one now: start the node, and see warren doctor. "+
		"Do not reset other nodes that have survived, since they may have the last copy of a group: docs/cluster.md says how they join again")
	return nil
}
