package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"keelson.test/interop/history"
)

// index is a history, arranged for the checks.
type index struct {
	verdict
	// calls are sorted by their start.
	calls    []*history.Call
	keys     map[string]*key
	watches  []*watch
	leases   map[string]*lease
	timeline timeline
	// foreign includes a range of all keys for each restore.
	foreign   []history.Foreign
	restores  []int64
	leasesDue int64
	faults    []history.Fault
}

type key struct {
	name string
	// steps are sorted by their start. A key of another program has none, and only watches have shown it.
	steps []step
	// puts has the request for each value.
	puts      map[string]*history.Call
	sightings []sighting
	// changes has all that is known about each revision that changed the key. It is sorted.
	changes []history.Entry
	// hasFailed spares Porcupine a key whose violation is already explained.
	hasFailed bool
}

// step is what a call does to one key.
type step struct {
	call                 *history.Call
	read, refuted, write *history.Entry
}

func (st step) isDeletion() bool { return st.write != nil && st.write.IsAbsent }

// moment sorts steps by their revision. A call that writes, if only another key, precedes the reads of its revision.
func (st step) moment() int64 {
	if len(st.call.Writes) > 0 {
		return 2*st.call.Revision - 1
	}
	return 2 * st.call.Revision
}

// sighting says that a key was in a state at a revision. The revision is 0 if the response had none.
type sighting struct {
	*history.Entry
	revision int64
}

func newIndex(records []history.Record) *index {
	x := &index{keys: map[string]*key{}, leases: map[string]*lease{}}
	x.verdict = verdict{Violations: []violation{}, Inconclusive: []string{}, Counts: map[string]int{}, countByKind: map[kind]int{}}
	highest := int64(0)
	told := func(at, revision int64) {
		x.timeline = append(x.timeline, moment{at, revision})
		highest = max(highest, revision)
	}
	for _, r := range records {
		switch {
		case r.Call != nil:
			x.calls = append(x.calls, r.Call)
			if r.Call.Error == "" {
				told(r.Call.End, r.Call.Revision)
				x.sightReads(r.Call)
			}
		case r.Delivery != nil:
			for i := range r.Delivery.Events {
				event := &r.Delivery.Events[i]
				told(r.Delivery.At, event.Mod)
				x.sight(&event.Entry, event.Mod)
				if event.Previous != nil {
					x.sight(event.Previous, event.Mod-1)
				}
			}
		case r.Foreign != nil:
			x.foreign = append(x.foreign, *r.Foreign)
		case r.Restore != nil:
			last := max(highest, r.Restore.Revision)
			x.foreign = append(x.foreign, history.Foreign{From: last, To: last + 1})
			x.restores = append(x.restores, r.Restore.At)
		case r.Fault != nil:
			x.faults = append(x.faults, *r.Fault)
		case r.LeasesDue != 0:
			x.leasesDue = r.LeasesDue
		}
	}
	x.timeline.sort()
	slices.SortStableFunc(x.calls, func(a, b *history.Call) int { return cmp.Compare(a.Start, b.Start) })
	for _, c := range x.calls {
		x.addToKeys(c)
	}
	return x
}

func (x *index) key(name string) *key {
	if x.keys[name] == nil {
		x.keys[name] = &key{name: name, puts: map[string]*history.Call{}}
	}
	return x.keys[name]
}

// ownKeys returns the keys that calls have named.
func (x *index) ownKeys() []*key {
	keys := slices.SortedFunc(maps.Values(x.keys), func(a, b *key) int { return cmp.Compare(a.name, b.name) })
	return slices.DeleteFunc(keys, func(k *key) bool { return len(k.steps) == 0 })
}

func (x *index) addToKeys(c *history.Call) {
	stepOf := func(name string) *step {
		k := x.key(name)
		if len(k.steps) == 0 || k.steps[len(k.steps)-1].call != c {
			k.steps = append(k.steps, step{call: c})
		}
		return &k.steps[len(k.steps)-1]
	}
	if c.Refuted != nil {
		stepOf(c.Refuted.Key).refuted = c.Refuted
	}
	for i, e := range c.Reads {
		stepOf(e.Key).read = &c.Reads[i]
	}
	for i, e := range c.Writes {
		stepOf(e.Key).write = &c.Writes[i]
		if !e.IsAbsent {
			x.keys[e.Key].puts[e.Value] = c
		}
	}
}

func (x *index) sight(e *history.Entry, revision int64) {
	k := x.key(e.Key)
	k.sightings = append(k.sightings, sighting{e, revision})
}

// sightReads adds the states that a call has read. A call that writes has read those before its own revision.
func (x *index) sightReads(c *history.Call) {
	revision := cmp.Or(c.ReadAt, c.Revision)
	if len(c.Writes) > 0 {
		revision = max(0, revision-1)
	}
	for i := range c.Reads {
		x.sight(&c.Reads[i], revision)
	}
}

func (x *index) failKey(k *key, kind kind, format string, arguments ...any) {
	k.hasFailed = true
	x.fail(kind, format, arguments...)
}

// hasForeign says whether something outside the history may have changed a key in the revisions (from, to].
func (x *index) hasForeign(name string, from, to int64) bool {
	return slices.ContainsFunc(x.foreign, func(f history.Foreign) bool {
		return f.From < to && from < f.To && strings.HasPrefix(name, f.Prefix)
	})
}

func (x *index) isForeign(name string, revision int64) bool {
	return x.hasForeign(name, revision-1, revision)
}

func (x *index) isRestoredBetween(start, end int64) bool {
	return slices.ContainsFunc(x.restores, func(at int64) bool { return start <= at && at <= end })
}

// merge combines two descriptions of the same state. It returns false if they contradict each other.
func merge(a, b history.Entry) (history.Entry, bool) {
	merged := a
	if a.IsUnread {
		merged.Value, merged.IsUnread = b.Value, b.IsUnread
	}
	merged.Mod, merged.Create = cmp.Or(a.Mod, b.Mod), cmp.Or(a.Create, b.Create)
	merged.Version, merged.Lease = cmp.Or(a.Version, b.Version), cmp.Or(a.Lease, b.Lease)
	merged.IsPartial = !isWhole(a) && !isWhole(b)
	if isWhole(a) && isWhole(b) && a.Lease != b.Lease {
		return merged, false
	}
	return merged, a.IsAbsent == b.IsAbsent && (a.IsUnread || b.IsUnread || a.Value == b.Value) &&
		agree(a.Mod, b.Mod) && agree(a.Create, b.Create) && agree(a.Version, b.Version) && agree(a.Lease, b.Lease)
}

func agree[T comparable](a, b T) bool {
	var unknown T
	return a == b || a == unknown || b == unknown
}
