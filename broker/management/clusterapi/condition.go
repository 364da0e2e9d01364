package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/session"
)

// condition is a node's report on its own state, for the doctor.
type condition struct {
	TimeMs   int64            `json:"time_ms"`
	Version  string           `json:"version"` // of Warren
	Metadata string           `json:"metadata,omitempty"`
	Crowded  string           `json:"crowded,omitempty"`
	Bypassed []string         `json:"bypassed,omitempty"`  // nodes that it reaches only through a relay, with the relay
	Standby  string           `json:"standby,omitempty"`   // the member of etcd that it uses in place of its own
	Silent   []string         `json:"silent,omitempty"`    // members of an external etcd that do not answer it
	Expiry   map[string]int64 `json:"expiry"`              // when certificates expire, in milliseconds, by purpose
	CAEndMs  int64            `json:"ca_end_ms,omitempty"` // when the CA of its inter-node certificate expires
	Damage   []string         `json:"damage"`
	Refusing []uint64         `json:"refusing,omitempty"` // groups that it cannot lead, because its copies are damaged
	StallMs  int64            `json:"stall_ms,omitempty"` // how long its disk has completed no write
	Master   string           `json:"master,omitempty"`   // the name of the master key that it wraps with
	Closed   []string         `json:"closed,omitempty"`   // encrypted vhosts that it cannot open, and why
	Unfit    []string         `json:"unfit,omitempty"`    // open ones that the current master key could not reopen, and why
	Closing  []string         `json:"closing,omitempty"`  // open ones whose key service fails, and when they will be closed
	Forged   uint64           `json:"forged,omitempty"`   // sealed messages that failed authentication
	Logins   string           `json:"logins,omitempty"`   // when and how an auth back end last failed
	Alarms   []string         `json:"alarms"`
	Low      []string         `json:"low"` // resources that are close to an alarm
	Full     bool             `json:"full"`
	Held     []string         `json:"held,omitempty"` // limits that are throttling clients, and for how long

	answers bool
	apartMs int64 // lower bound of its clock's skew against this node's
}

// conditionHere reports this node's state.
func (s *API) conditionHere(ctx context.Context, _ struct{}) (condition, error) {
	c := condition{Version: s.Own, Expiry: map[string]int64{}, Damage: s.Damages(), Low: s.low(), Full: s.Registry.Full()}
	c.Alarms = api.Each(s.Alarms.Here(), limits.Kind.String)
	for id, damage := range s.Damaged() {
		if !group.Serves(damage) {
			c.Refusing = append(c.Refusing, id)
		}
	}
	for _, l := range s.Listeners() {
		if !l.Expiry.IsZero() {
			c.Expiry[l.Protocol+" on "+l.Addr.String()] = l.Expiry.UnixMilli()
		}
	}
	if !s.Nodes.Single() {
		c.noteExpiry(s.Nodes.Expiry())
		if ends := s.Nodes.EtcdExpiry; ends != nil && !ends().IsZero() {
			c.Expiry["etcd"] = ends().UnixMilli()
		}
		c.Bypassed, c.Standby = s.bypassed(), s.Nodes.Standby()
		ctx, cancel := context.WithTimeout(ctx, reachTime)
		defer cancel()
		if err := s.Nodes.Reach(ctx); err != nil {
			c.Metadata = cluster.OneLine(err)
		} else {
			c.Crowded, c.Silent = s.Nodes.SurveyEtcd(ctx)
		}
	}
	for _, v := range s.Keys.States() {
		if v.Err != nil {
			c.Closed = append(c.Closed, v.VHost+": "+cluster.OneLine(v.Err))
		} else if v.Unfit != nil {
			c.Unfit = append(c.Unfit, v.VHost+": "+cluster.OneLine(v.Unfit))
		}
		if v.Closing != nil {
			c.Closing = append(c.Closing, v.VHost+": "+cluster.OneLine(v.Closing))
		}
	}
	if err := s.Authority.Outage(); err != nil {
		c.Logins = cluster.OneLine(err)
	}
	c.Forged, c.Master = s.Keys.Refused(), s.Keys.OwnMaster()
	c.Held, c.StallMs = s.held(), s.Stalled().Milliseconds()
	c.TimeMs = time.Now().UnixMilli()
	return c, nil
}

// noteExpiry records when the inter-node certificate and its CA expire. The certificate is omitted if it lasts as long as the CA, since
// renewing it would not help.
func (c *condition) noteExpiry(own, authority time.Time) {
	if !authority.IsZero() {
		c.CAEndMs = authority.UnixMilli()
	}
	if !own.IsZero() && (authority.IsZero() || own.Before(authority)) {
		c.Expiry["other nodes"] = own.UnixMilli()
	}
}

// bypassed lists the nodes that this one reaches only through a relay.
func (s *API) bypassed() (list []string) {
	names := s.Names()
	for node, through := range s.Nodes.Bypassed() {
		list = append(list, names(node)+" only through "+names(through))
	}
	slices.Sort(list)
	return list
}

// held lists the limits that are throttling clients, and for how long.
func (s *API) held() (list []string) {
	for _, h := range s.Registry.Rates.Holding(time.Now()) {
		list = append(list, fmt.Sprintf("%s has held clients back for %v", h.With(h.Limit), time.Since(h.Since).Round(time.Second)))
	}
	own := 0
	s.Registry.Each(func(c *session.Session) {
		if held := c.Held(); held != nil && held.By.Of == limits.OfConnection {
			own++
		}
	})
	if own > 0 {
		list = append(list, english.Count(own, "connection is", "connections are")+" held back by the limits per connection (default_limits.connection)")
	}
	return list
}

// low lists the resources that are close to an alarm. So is a disk that each attempt to take a group's copy fills.
func (s *API) low() []string {
	list := []string{}
	memory, _ := s.Limits()
	if used, err := limits.ResidentMemory(); err == nil && memory > 0 && used+used/limits.NearShare > memory {
		list = append(list, limits.Memory.String())
	}
	free, _, err := limits.DiskSpace(s.DataDir)
	if disk := s.DiskAlarmLimit(); err == nil && free < disk+disk/limits.NearShare || s.Nodes.LacksRoom != nil && s.Nodes.LacksRoom() {
		list = append(list, limits.Disk.String())
	}
	return list
}

// conditions asks all live nodes for their state.
func (s *API) conditions(ctx context.Context) map[uint64]*condition {
	all := map[uint64]*condition{}
	var mu sync.Mutex // guards all
	var asking cluster.TaskGroup
	for _, node := range append(s.Others(), s.Nodes.Self) {
		asking.Go(func() {
			began := time.Now()
			c, err := s.askCondition.Of(ctx, node, struct{}{})
			ended := time.Now()
			c.answers = err == nil
			if c.answers { // it read its clock between began and ended
				c.apartMs = max(c.TimeMs-ended.UnixMilli(), began.UnixMilli()-c.TimeMs, 0)
			}
			mu.Lock()
			defer mu.Unlock()
			all[node] = &c
		})
	}
	asking.Wait()
	return all
}
