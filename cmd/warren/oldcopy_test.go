package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// copyOf makes a copy of the data directory of a node that does not run.
func (l *losing) copyOf(i int) (dir, copied string) {
	l.t.Helper()
	dir = filepath.Join(l.dir, fmt.Sprint("n", i+1))
	copied = dir + ".copy"
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		l.t.Fatal(err)
	}
	return dir, copied
}

// TestAnOldCopyDoesNotVote: a node is given back a copy of its data directory that was made before messages were confirmed, while
// one of the two that have these is away. The third, which has not got them either, does not become leader with the copy's vote. The
// copy is set aside, and everything is there once the other is back.
func TestAnOldCopyDoesNotVote(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	l := startLosing(t)
	l.fill(6, 1)
	l.nodes[2].stop()
	dir, copied := l.copyOf(2)
	l.begin(2)
	l.nodes[2].ready()
	l.sound(4, 6)
	l.nodes[1].kill() // it misses what comes now
	for i := range 6 {
		for n := range 20 {
			l.publish(fmt.Sprint("lost", i), fmt.Sprint(n+1))
		}
	}
	l.nodes[2].kill()
	l.nodes[0].kill()
	if err := errors.Join(os.RemoveAll(dir), os.Rename(copied, dir)); err != nil {
		t.Fatal(err)
	}
	l.begin(2)
	l.begin(1)
	within(t, clusterPatience, "the copy is set aside", func() bool {
		return strings.Contains(l.nodes[2].stdout.String(), "the data directory is an old copy")
	})
	l.nodes[2].ready()
	if strings.Contains(l.nodes[2].stdout.String(), "became leader at term") {
		t.Error("a group is led with the vote of the copy")
	}
	l.begin(0)
	l.sound(4, 6)
	l.ch = l.confirms()
	l.holds(6, 21)
}

// TestDirectoriesThatWereOnlyMissing: two of three nodes start once without their volumes, as new nodes. With the volumes back they are who
// they were, and the groups go on, with what only these two had.
func TestDirectoriesThatWereOnlyMissing(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	l := startLosing(t)
	l.nodes[2].stop()
	l.fill(6, 5)
	l.lose(0)
	l.lose(1)
	for i := range l.nodes {
		l.begin(i)
	}
	for i := range 2 {
		l.nodes[i].ready()
		l.nodes[i].stop()
		dir := filepath.Join(l.dir, fmt.Sprint("n", i+1))
		if err := errors.Join(os.RemoveAll(dir), os.Rename(dir+".lost", dir)); err != nil {
			t.Fatal(err)
		}
	}
	l.begin(0)
	l.begin(1)
	l.sound(4, 6)
	l.ch = l.confirms()
	l.holds(6, 5)
}
