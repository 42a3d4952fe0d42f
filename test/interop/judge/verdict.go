package main

import (
	"fmt"
	"slices"

	"keelson.test/interop/history"
)

type kind string

const (
	missingField    kind = "a response lacks a field"
	staleRevision   kind = "a revision is stale"
	brokenSequence  kind = "a sequence is out of order"
	conflict        kind = "a revision has two contents"
	lostWrite       kind = "a write is lost"
	doubledWrite    kind = "a write is applied twice"
	phantomWrite    kind = "a change has no request"
	notLinearizable kind = "a key is not linearizable"
	searchFails     kind = "the search for a linearization does not end"
	watchRepeats    kind = "a watch repeats or reorders events"
	watchGap        kind = "a watch has a gap"
	watchStray      kind = "a watch has an event outside its range"
	watchStalls     kind = "a watch does not catch up"
	watchCompacted  kind = "a watch is compacted without a cause"
	falseProgress   kind = "a progress notification is false"
	leaseEndsEarly  kind = "a lease ends early"
	leaseOutlives   kind = "a lease or its key outlives its end"
	wrongTTL        kind = "a keep-alive has the wrong TTL"
	twoOwners       kind = "a lock has two owners"
)

const (
	examplesPerKind = 5
	// The last write before a fault may have returned a little before the fault was announced. In microseconds.
	faultMargin = 50_000
)

type violation struct {
	Kind kind   `json:"kind"`
	Text string `json:"text"`
}

// verdict is documented in test/interop/history/verdict.ts.
type verdict struct {
	Violations   []violation    `json:"violations"`
	Inconclusive []string       `json:"inconclusive"`
	Counts       map[string]int `json:"counts"`
	PauseMs      int64          `json:"pauseMs"`
	PauseDuring  string         `json:"pauseDuring"`
	countByKind  map[kind]int
}

func (v *verdict) fail(kind kind, format string, arguments ...any) {
	if v.countByKind[kind]++; v.countByKind[kind] > examplesPerKind {
		return
	}
	v.Violations = append(v.Violations, violation{kind, fmt.Sprintf(format, arguments...)})
}

// count tells a test how much the history has shown.
func (x *index) count() {
	var writtenAt []int64
	for _, c := range x.calls {
		switch {
		case c.Error != "" && len(c.Writes) > 0:
			x.Counts["inDoubt"]++
			if c.Revision != 0 {
				x.Counts["applied"]++
			}
		case c.Error != "":
		case c.Lease != nil && c.Lease.Action == history.Grant:
			x.Counts["leases"]++
		case c.Lease != nil && c.Lease.Action == history.Renew:
			x.Counts["keepAlives"]++
		case len(c.Writes) > 0:
			x.Counts["writes"]++
			writtenAt = append(writtenAt, c.End)
		case c.IsSerializable:
			x.Counts["serializableReads"]++
		case len(c.Reads) > 0:
			x.Counts["reads"]++
		}
	}
	for _, w := range x.watches {
		x.Counts["events"] += len(w.events)
		if len(w.events) == 0 {
			x.Counts["silentWatches"]++
		}
	}
	for _, k := range x.ownKeys() {
		for _, change := range k.changes {
			if l := x.leases[k.at(change.Mod-1).Lease]; change.IsAbsent && l != nil && l.revokingAt == never {
				x.Counts["expiries"]++
			}
		}
	}
	slices.Sort(writtenAt)
	var longest, began int64
	for i := 1; i < len(writtenAt); i++ {
		if pause := writtenAt[i] - writtenAt[i-1]; pause > longest {
			longest, began = pause, writtenAt[i-1]
		}
	}
	x.PauseMs = longest / 1000
	for _, fault := range x.faults {
		if fault.At <= began+faultMargin {
			x.PauseDuring = fault.Text
		}
	}
}
