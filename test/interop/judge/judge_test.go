package main

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.test/interop/history"
)

const (
	good kind = ""
	// Many scripts begin with one of these. script_test.go has their syntax.
	twoPuts = "put a=x -> 2; put a=y -> 3;"
	watched = "watch w * 1;" + twoPuts
	leased  = "watch w * 1; grant L ttl=5; put a=x+L -> 2; w: a=x@2+L;"
)

// Porcupine would try each subset of these puts, if their revisions did not order them.
var backlog = "watch w a 1;" + repeat(90, "put a=%d ?;") + "w:" + repeat(90, " a=%d@1%02[1]d") + "; put a=y -> 500;"

// Each bad history must have its own kind of violation, and no other.
var histories = []struct {
	kind         kind
	name, script string
}{
	{good, "whole responses", "watch w * 1; put a=x! -> 2; w: a=x@2/1^2!; read a=x@2/1^2! put a=y+L! -> 3; read a=y@3/2^2+L! -> 3"},
	{missingField, "a put has no revision", "put a=x!"},
	{missingField, "a read is answered as by an empty store", twoPuts + "serializable read a=-!"},
	{missingField, "a key has no mod revision", twoPuts + "serializable read a=z/2^2! -> 3"},
	{missingField, "a key has no version", twoPuts + "read a=y@3^2! -> 3"},
	{missingField, "an event has no create revision", watched + "w: a=x@2/1!"},
	{missingField, "a previous value has no mod revision", watched + "w: a=x@2 a=y@3<a=z/1^2!"},
	{missingField, "a revocation has no revision", leased + "revoke L"},
	{missingField, "an owner's write has no revision", "fence=2"},
	{conflict, "a key has lost its lease", "put a=x+L! -> 2; read a=x@2/1^2! -> 2"},
	{conflict, "a key has gained a lease", "put a=x! -> 2; read a=x@2/1^2+L! -> 2"},

	{good, "reads, previous values and a deletion", twoPuts + "read a=y@3/2^2 -> 3; read a=y@3 delete a -> 4; read a=- -> 4"},
	{good, "a read that overlaps a put", twoPuts + "from=2 read a=x@2 -> 2"},
	{good, "an old serializable read, and a read of the past", twoPuts + "serializable read a=x@2 -> 2; at=2 read a=x@2 -> 3"},
	{good, "a pipeline in order", "sequence=s until=2 put a=x -> 2; sequence=s put b=x -> 3"},
	{staleRevision, "a stale read", twoPuts + "read a=x@2 -> 2"},
	{staleRevision, "a stale read of another key", twoPuts + "read b=- -> 2"},
	{staleRevision, "a write at a revision that a read has had", "read b=- -> 2; put a=x -> 2"},
	{staleRevision, "a serializable read of the future", twoPuts + "serializable read a=y@3 -> 99; read a=y@3 -> 3"},
	{staleRevision, "an effect before its request", "read a=x@2 -> 2; put a=x ?"},
	{brokenSequence, "a member's serializable reads go back", twoPuts + "sequence=s serializable -> 3; sequence=s serializable -> 2"},
	{brokenSequence, "pipelined puts out of order", "sequence=s until=2 put a=x -> 3; sequence=s put b=x -> 2"},
	{conflict, "two writes at one revision", "until=2 put a=x -> 2; put b=x -> 2"},
	{conflict, "two reads differ about one write", twoPuts + "read a=y@3/2 -> 3; read a=y@3/1 -> 3"},
	{conflict, "a read differs from its write", twoPuts + "read a=z@3 -> 3"},
	{conflict, "a read shows a later revision", twoPuts + "serializable read a=y@3 -> 2"},

	{good, "a put in doubt takes effect late", "put a=x ?; read a=- -> 1; read a=x@2/1 -> 2"},
	{good, "a put in doubt never takes effect", "put a=x ?; put a=y -> 2; read a=y@2/1 -> 2"},
	{good, "a put in doubt is overwritten unseen", "put a=x ?; put a=y -> 3; read a=y@3/2^2 -> 3"},
	{good, "many puts in doubt are overwritten unseen", repeat(60, "put a=%d ?; delete a ?;") + "put a=y -> 99; read a=y@99/31 -> 99"},
	{good, "a deletion in doubt takes effect", twoPuts + "delete a ?; read a=- -> 4"},
	{good, "of two deletions in doubt, a watch shows the second", `put a=x -> 2; delete a ?; read a=- put a=y -> 4
		watch w a 4; delete a ?; w: a=-@5`},
	{good, "responses without revisions", "put a=x; read a=x; delete a; read a=- -> 3"},
	{lostWrite, "a key is missing", twoPuts + "read a=- -> 3"},
	{lostWrite, "a key has its old value", twoPuts + "read a=x@2 -> 3"},
	{lostWrite, "a serializable read is older than its revision", twoPuts + "serializable read a=x@2 -> 3"},
	{lostWrite, "a read of the past is wrong", twoPuts + "serializable at=2 read a=- -> 3"},
	{lostWrite, "a put has no previous value", "put a=x -> 2; read a=- put a=y -> 3"},
	{lostWrite, "an event has an older previous value", watched + "put a=z -> 4; w: a=x@2 a=y@3 a=z@4<a=x@2"},
	{lostWrite, "a deleted key exists", twoPuts + "delete a -> 4; read a=y@3 -> 4"},
	{lostWrite, "a put in doubt is seen and vanishes", "put a=x ?; read a=x@2 -> 2; read a=- -> 2"},
	{lostWrite, "half of a transaction in doubt", "put a=x put b=x ?; read a=x@2 read b=- -> 2"},
	{lostWrite, "a transaction misses the last write", twoPuts + "unless a=*@3 read a=x@2 -> 3"},
	{lostWrite, "a deletion comes too late to explain a loss", twoPuts + "read a=- -> 3; delete a ?"},
	{lostWrite, "a watch shows that a deletion in doubt had no effect", watched + "delete a ?; put b=x -> 4; w: a=x@2 a=y@3 b=x@4; read a=- -> 4"},
	{doubledWrite, "a put has a second revision", "put a=x -> 2; read a=x@3 -> 3"},
	{doubledWrite, "the second effect of a put is acknowledged", "put a=x -> 3; read a=x@3/2 -> 3"},
	{doubledWrite, "a put in doubt has two events", "watch w a 1; put a=x ?; w: a=x@2 a=x@3"},
	{doubledWrite, "a put in doubt has two versions", "put a=x ?; read a=x@3/2 -> 3"},
	{phantomWrite, "a value that no client put", twoPuts + "read a=z@4 -> 4"},
	{phantomWrite, "an event that no client put", watched + "w: a=x@2 a=y@3 a=z@4"},
	{phantomWrite, "a deletion that no client asked for", watched + "w: a=x@2 a=y@3 a=-@4"},
	{phantomWrite, "one deletion in doubt has two events", "watch w a 1; put a=x -> 2; delete a ?; put a=y -> 4; w: a=x@2 a=-@3 a=y@4 a=-@5"},

	{good, "comparisons that hold and fail", twoPuts + "read a=*@3 put a=z -> 4; unless a=*@3 read a=z@4 -> 4"},
	{notLinearizable, "a wrong version", twoPuts + "read a=y@3/1 -> 3"},
	{notLinearizable, "a wrong create revision", twoPuts + "read a=y@3/2^3 -> 3"},
	{notLinearizable, "an event has a wrong version", watched + "w: a=x@2/1 a=y@3/1"},
	{notLinearizable, "a true comparison fails", twoPuts + "unless a=*@3 read a=y@3 -> 3"},
	{good, "comparisons of other fields fail", twoPuts + "unless a=x read a=y@3 -> 3; unless a=*/1 -> 3; unless a=*^3 -> 3"},
	{notLinearizable, "a true comparison of a value fails", twoPuts + "unless a=y read a=y@3 -> 3"},
	{notLinearizable, "a true comparison of a version fails", twoPuts + "unless a=*/2 read a=y@3 -> 3"},
	{notLinearizable, "a false comparison of a value holds", twoPuts + "read a=x put a=z -> 4"},
	{notLinearizable, "a false comparison of a create revision holds", twoPuts + "read a=*^3 put a=z -> 4"},
	{good, "a watch shows many concurrent puts in doubt", backlog},
	{notLinearizable, "a true comparison fails after many puts in doubt", backlog + "unless a=*@500 read a=y@500 -> 500"},
	{notLinearizable, "a transaction finds its own key", "unless a=- put a=x -> 2"},
	{notLinearizable, "a deletion finds a key that is absent", "read a=* delete a -> 2"},
	{notLinearizable, "a version counts a put that a watch did not show", "watch w a 0; put a=x ?; put a=y -> 3; w: a=y@3/2"},
	{notLinearizable, "a key exists after a deletion without a revision", "put a=x; delete a; read a=x@2 -> 3"},
	{notLinearizable, "a read without a revision has another value", "put a=x; read a=y"},

	{good, "two watches agree", watched + "watch v a 2; w: a=x@2; w: progress 2; w: a=y@3<a=x@2 b=z@4; v: a=y@3; w: drained 4"},
	{good, "a watch begins again after a compaction", watched + "watch w * 2; w: a=y@3"},
	{watchRepeats, "an event comes again", watched + "w: a=x@2; w: a=x@2"},
	{watchRepeats, "an event is twice in a response", watched + "w: a=x@2 a=x@2"},
	{watchRepeats, "a revision is split", "watch w * 1; w: a=x@2; w: b=x@2"},
	{watchRepeats, "a response is out of order", "watch w a 1; w: a=y@3 a=x@2"},
	{watchRepeats, "an event precedes the watch", "watch w a 2; w: a=x@2"},
	{watchGap, "a watch of all keys skips a revision", "watch w * 1; w: a=x@2 a=y@4"},
	{watchGap, "a watch lacks an acknowledged write", "watch w a 1;" + twoPuts + "w: a=y@3"},
	{watchGap, "a watch lacks a part of a revision", "watch w * 1; watch v * 1; v: a=x@2 b=x@2; w: a=x@2"},
	{watchStray, "an event of another key", "watch w a 1; w: b=x@2"},
	{watchStalls, "the last event is missing", watched + "w: a=x@2; w: drained 3"},
	{watchCompacted, "a compaction overtakes a watch", watched + "w: compacted 3"},
	{falseProgress, "an event follows progress beyond it", watched + "w: progress 2; w: a=x@2"},
	{conflict, "two members have different values", "watch w * 1; watch v * 1; w: a=x@2; v: a=y@2"},
	{conflict, "only one member has the previous value", watched + "watch v * 1; w: a=x@2 a=y@3<a=x@2; v: a=x@2 a=y@3"},
	{conflict, "two members order a revision differently", "watch w * 1; watch v * 1; w: a=x@2 b=x@2; v: b=x@2 a=x@2"},

	{good, "a lease expires", leased + "read b=- -> 2; read b=- -> 2; w: a=-@3; renew L gone; due 3"},
	{good, "a lease is revoked", leased + "renew L ttl=5; revoke L -> 3; w: a=-@3; read a=- -> 3; renew L gone"},
	{good, "a revocation in doubt takes effect", leased + "revoke L ?; read a=- -> 3"},
	{leaseEndsEarly, "a key is deleted before its TTL", leased + "w: a=-@3"},
	{leaseEndsEarly, "a keep-alive is forgotten", leased + "read b=- -> 2; renew L ttl=5; read b=- -> 2; w: a=-@3"},
	{leaseEndsEarly, "a read lacks a key before its TTL", leased + "read a=- -> 3"},
	{leaseEndsEarly, "a keep-alive does not find the lease", leased + "renew L gone"},
	{leaseEndsEarly, "a put does not find the lease", leased + "use L gone put b=x+L"},
	{leaseOutlives, "a key exists after the revocation", leased + "revoke L -> 3; read a=x@2 -> 3"},
	{leaseOutlives, "a key is deleted after the revocation", leased + "revoke L -> 3; w: b=x@3 a=-@4"},
	{leaseOutlives, "a revoked lease is kept alive", leased + "revoke L -> 3; renew L ttl=5"},
	{leaseOutlives, "a revoked lease has time left", leased + "revoke L -> 3; use L ttl=2"},
	{leaseOutlives, "a key never expires", leased + "due 2"},
	{wrongTTL, "a keep-alive has a longer TTL", leased + "renew L ttl=6"},
	{wrongTTL, "a keep-alive has no TTL", leased + "renew L ttl=0"},
	{good, "the owners of a lock write in order", "fence=2 -> 4; fence=2 -> 5; fence=3 -> 7"},
	{twoOwners, "a former owner writes", "fence=3 -> 4; fence=2 -> 5"},

	{good, "a rollback writes an old value again", twoPuts + "foreign a 3 5; read a=x@4/3 -> 6; put a=z -> 7; read a=z@7/4 -> 7"},
	{good, "a restore drops writes, leases and owners", leased + "fence=9 put b=x -> 3; restore 1; renew L gone; fence=1 read a=- read b=- -> 99"},
	{lostWrite, "a write is lost after a rollback", twoPuts + "foreign a 3 5; put a=z -> 6; read a=x@4 -> 6"},
	{lostWrite, "a rollback of another prefix", twoPuts + "foreign b 3 5; read a=- -> 6"},
	{lostWrite, "a write is lost after a restore", twoPuts + "restore 2; put a=z -> 99; read a=x@2 -> 99"},
	{notLinearizable, "a key changes after a restore", twoPuts + "restore 2; read a=- -> 99; read a=x@2 -> 99"},
}

func repeat(count int, format string) (script string) {
	for i := range count {
		script += fmt.Sprintf(format, i)
	}
	return script
}

func judgeScript(t *testing.T, script string, limits limits) *verdict {
	return judge(parse(script), limits, filepath.Join(t.TempDir(), "picture.html"))
}

func TestHistories(t *testing.T) {
	for _, h := range histories {
		t.Run(h.name, func(t *testing.T) {
			v := judgeScript(t, h.script, defaultLimits)
			expected := slices.DeleteFunc([]kind{h.kind}, func(k kind) bool { return k == good })
			if !slices.Equal(slices.Collect(maps.Keys(v.countByKind)), expected) || len(v.Inconclusive) > 0 {
				t.Errorf("expected %q, and got %q, inconclusive about %q", expected, v.Violations, v.Inconclusive)
			}
		})
	}
}

func TestLongHistoryIsInconclusiveOnlyAboutItsLinearizability(t *testing.T) {
	script := twoPuts + "read a=y@3/1 -> 3; put b=x -> 4; read b=- -> 4; unless c=- put c=x -> 5"
	v := judgeScript(t, script, limits{stepsPerKey: 2, time: defaultLimits.time})
	if !slices.Equal(v.Inconclusive, []string{"a with 3 calls"}) || !maps.Equal(v.countByKind, map[kind]int{lostWrite: 1, notLinearizable: 1}) {
		t.Errorf("got %q, inconclusive about %q", v.Violations, v.Inconclusive)
	}
}

func TestManyUnseenWritesAreInconclusive(t *testing.T) {
	v := judgeScript(t, repeat(defaultLimits.unseenPerKey+1, "put a=%d ?;")+"put a=y -> 999", defaultLimits)
	if len(v.Inconclusive) != 1 || len(v.Violations) > 0 {
		t.Errorf("got %q, inconclusive about %q", v.Violations, v.Inconclusive)
	}
}

func TestSearchThatTimesOutIsAViolation(t *testing.T) {
	script := repeat(40, "until=50 put a=%d;") + "from=60 until=60 read a=y"
	v := judgeScript(t, script, limits{stepsPerKey: defaultLimits.stepsPerKey, time: 50 * time.Millisecond})
	if !maps.Equal(v.countByKind, map[kind]int{searchFails: 1}) {
		t.Errorf("got %q", v.Violations)
	}
}

func TestCallThatIsOpenAtTheEndIsInDoubt(t *testing.T) {
	var file bytes.Buffer
	recorder := history.NewRecorder(&file)
	_ = recorder.Call(history.Call{Writes: []history.Entry{{Key: "a", Value: "x"}}}, func(*history.Call) error { return recorder.Close() })
	records, err := read(&file)
	if v := judge(records, defaultLimits, ""); err != nil || !maps.Equal(v.Counts, map[string]int{"inDoubt": 1}) {
		t.Errorf("got %v, %v", v.Counts, err)
	}
}

func TestUnknownFieldIsRefused(t *testing.T) {
	if _, err := read(strings.NewReader(`{"call":{"write":[]}}`)); err == nil {
		t.Error("a misspelled field is accepted")
	}
}
