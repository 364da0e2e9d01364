package topology

import (
	"encoding/json"
	"strconv"
	"testing"
)

// TestTopicPermissionsOfAUserAreOnlyItsOwn has names that begin alike, and so lie side by side.
func TestTopicPermissionsOfAUserAreOnlyItsOwn(t *testing.T) {
	w := newWorld(t)
	users := []string{"a", "a\x00", "a\x00\x00", "ab", "b"}
	for _, user := range users {
		w.write(key(sectionUser, user), "{}")
		for _, exchange := range []string{"", "amq.topic", "z"} {
			w.must(w.RestoreTopicPermission(ctx, "/", user, exchange, ".*", ".*"))
		}
	}
	for _, user := range users {
		own := w.vhost().TopicPermissionsOf(user)
		if len(own) != 3 || own[0].User != user || own[2].User != user {
			t.Errorf("%q has %v", user, own)
		}
	}
	for _, nobody := range []string{"", "aa", "c"} {
		if own := w.vhost().TopicPermissionsOf(nobody); len(own) > 0 {
			t.Errorf("%q has %v", nobody, own)
		}
	}
}

// TestAPermissionCostsTheSameAmongManyQueues, if its patterns are quick or its own already: definitions bring thousands at each start.
func TestAPermissionCostsTheSameAmongManyQueues(t *testing.T) {
	const queues, notQuick = 2000, `^(?!amq\.)`
	w := newWorld(t)
	w.write(key(sectionUser, "u"), "{}")
	n := 0
	permit := func() {
		n++
		_, err := w.PutPermission(ctx, "/", "u", notQuick, "^q"+strconv.Itoa(n), ".*")
		w.must(err)
	}
	few := testing.AllocsPerRun(5, permit)
	for i := range queues {
		w.queue("q" + strconv.Itoa(i))
	}
	if many := testing.AllocsPerRun(5, permit); many > 2*few {
		t.Errorf("%v allocations among %d queues, %v without them", many, queues, few)
	}
}

// TestOnlyAChangeOfLimitsIsATurn: at a new Turn all connections read their limits again, and definitions bring thousands of users.
func TestOnlyAChangeOfLimitsIsATurn(t *testing.T) {
	w := newWorld(t)
	turn := w.Catalog().Turn
	check := func(what string, wanted bool) {
		t.Helper()
		if got := w.Catalog().Turn != turn; got != wanted {
			t.Errorf("%s: a new Turn is %v", what, got)
		}
		turn = w.Catalog().Turn
	}
	for _, section := range []string{sectionUser, sectionVHost} {
		put := func(limits string, wanted bool) {
			w.write(key(section, "a"), `{"limits":{`+limits+`}}`)
			check(section+" "+limits, wanted)
		}
		put(``, false)
		put(`"max-connections":1`, false)
		put(`"max-stored-bytes":0`, true)
		put(``, true)
		put(`"max-deliver-rate":1`, true)
		put(`"max-deliver-rate":2`, true)
		put(`"max-deliver-rate":2`, false)
	}
	_, err := w.DeleteUser(ctx, "a")
	w.must(err)
	check("deleting a user with limits", true)
	for _, operator := range []bool{false, true} {
		put := func(name, setting string, wanted bool) {
			_, err := w.PutPolicy(ctx, "/", name, operator, PolicyWish{Pattern: "", Definition: map[string]any{setting: json.Number("1")}})
			w.must(err)
			check("policy "+name+" with "+setting, wanted)
		}
		put("b", "max-length", false)
		put("b", "max-deliver-rate", true)
		put("a", "max-length", true) // it takes precedence
		put("b", "max-length", true)
	}
}

// TestTargetCopiesMatchesNoPatterns: it visits all quorum queues again after any change.
func TestTargetCopiesMatchesNoPatterns(t *testing.T) {
	w := newWorld(t)
	w.write(key(sectionQueue, "/", "q"), `{"id":1,"type":"quorum","durable":true,"group":7}`)
	w.write(key(sectionPolicy, "/", "p"), `{"pattern":"q","apply-to":"all","definition":{"target-group-size":5}}`)
	w.vhost().policies[0].pattern = nil // would match nothing
	if got := w.Catalog().TargetCopies()[7]; got != 5 {
		t.Errorf("%d copies, want 5", got)
	}
}

// BenchmarkDeletingBindings deletes an auto-delete exchange, which nothing else passes. A binding is to cost the same among few and many.
func BenchmarkDeletingBindings(b *testing.B) {
	for _, kind := range []string{"direct", "fanout", "topic", "x-consistent-hash", "x-modulus-hash"} {
		for _, bindings := range []int{1000, 10_000} {
			b.Run(kind+"/"+strconv.Itoa(bindings), func(b *testing.B) {
				w := newWorld(b)
				w.queue("q")
				for b.Loop() {
					b.StopTimer()
					w.exchange("x", kind, func(d *ExchangeDeclaration) { d.AutoDelete = true })
					for i := range bindings {
						w.bind(to("x", "q", strconv.Itoa(i+1)))
					}
					b.StartTimer()
					w.must(w.DeleteExchange(ctx, "/", "x", false, &actor{}, nil))
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*bindings), "ns/binding")
			})
		}
	}
}
