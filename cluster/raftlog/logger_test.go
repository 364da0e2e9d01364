package raftlog

import (
	"errors"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// TestOnlyAnUnusualRefusalToCampaignIsAWarning asks raft itself, whose words may change.
func TestOnlyAnUnusualRefusalToCampaignIsAWarning(t *testing.T) {
	for voter, want := range map[uint64]string{1: "debug", 2: "warn"} {
		var said strings.Builder
		log := raft.NewMemoryStorage()
		began := &raftpb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{voter}}}
		if err := errors.Join(
			log.ApplySnapshot(&raftpb.Snapshot{Metadata: began}),
			log.Append([]*raftpb.Entry{{Index: new(uint64(2)), Term: new(uint64(1)), Type: raftpb.EntryConfChangeV2.Enum()}}),
			log.SetHardState(&raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(2))}),
		); err != nil {
			t.Fatal(err)
		}
		node, err := raft.NewRawNode(&raft.Config{
			ID: 1, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Storage: log, MaxInflightMsgs: 1, Logger: raftLogger{zerolog.New(&said)},
		})
		if err != nil {
			t.Fatal(err)
		}
		said.Reset()
		if err := node.Campaign(); err != nil || !strings.Contains(said.String(), `"level":"`+want+`"`) || !strings.Contains(said.String(), "not campaign") {
			t.Errorf("node %d is the voter: %v, logged %s, want the level %s", voter, err, &said, want)
		}
	}
}
