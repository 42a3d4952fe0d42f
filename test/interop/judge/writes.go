package main

import (
	"cmp"
	"slices"
	"sort"

	"keelson.test/interop/history"
)

// attributeChanges collects the changes of each key, and finds the request for each. A call in doubt that has caused
// one gets its revision.
func (x *index) attributeChanges() {
	for _, k := range x.ownKeys() {
		for _, s := range k.sightings {
			c := k.puts[s.Value]
			if c != nil && c.Revision == 0 && s.Mod != 0 && !s.IsAbsent && !s.IsUnread && !x.isForeign(k.name, s.Mod) {
				c.Revision = s.Mod
				x.sightReads(c)
			}
		}
	}
	// A transaction is atomic, so one key that shows it implies the others.
	for _, c := range x.calls {
		for i := 0; c.Revision != 0 && i < len(c.Writes); i++ {
			c.Writes[i].Mod = c.Revision
			x.sight(&c.Writes[i], c.Revision)
		}
	}
	for _, k := range x.keys {
		x.collectChanges(k)
	}
	for _, k := range x.ownKeys() {
		for _, change := range k.changes {
			switch {
			case k.hasFailed || x.isForeign(k.name, change.Mod):
			case change.IsAbsent:
				x.attributeDeletion(k, change)
			default:
				x.attributePut(k, change)
			}
		}
	}
}

func (x *index) collectChanges(k *key) {
	slices.SortStableFunc(k.sightings, func(a, b sighting) int { return cmp.Compare(a.Mod, b.Mod) })
	for _, s := range k.sightings {
		last := len(k.changes) - 1
		if s.Mod == 0 {
			continue
		} else if last < 0 || k.changes[last].Mod != s.Mod {
			k.changes = append(k.changes, *s.Entry)
		} else if merged, isSame := merge(k.changes[last], *s.Entry); isSame {
			k.changes[last] = merged
		} else {
			x.failKey(k, conflict, "%s and %s", k.changes[last], *s.Entry)
		}
	}
}

func (x *index) attributePut(k *key, change history.Entry) {
	switch c := k.puts[change.Value]; {
	case change.IsUnread:
	case c == nil:
		x.failKey(k, phantomWrite, "no client has put %s", change)
	case c.Revision != change.Mod:
		x.failKey(k, doubledWrite, "%s is a second effect of %s", change, c)
	case change.Version > int64(len(k.puts)) && !x.hasForeign(k.name, 0, change.Mod):
		x.failKey(k, doubledWrite, "%s has more versions than its %d puts", change, len(k.puts))
	}
}

// A deletion has no value that identifies its request. It gets the last request that was sent in time, which leaves the
// earlier ones to explain deletions that no client has seen.
func (x *index) attributeDeletion(k *key, change history.Entry) {
	var cause *history.Call
	seenAt := x.timeline.timeOf(change.Mod)
	for _, st := range k.steps {
		switch c := st.call; {
		case !st.isDeletion():
		case c.Revision == change.Mod:
			return
		case c.Revision == 0 && c.Start <= seenAt:
			cause = c
		}
	}
	if cause != nil {
		cause.Revision = change.Mod
	} else if before := k.at(change.Mod - 1); before.Lease != "" {
		x.failKey(k, leaseEndsEarly, "%s is deleted at revision %d", before, change.Mod)
	} else {
		x.failKey(k, phantomWrite, "no client has asked for %s", change)
	}
}

// at returns the last known change up to a revision.
func (k *key) at(revision int64) history.Entry {
	if i := sort.Search(len(k.changes), func(i int) bool { return k.changes[i].Mod > revision }); i > 0 {
		return k.changes[i-1]
	}
	return history.Entry{Key: k.name, IsAbsent: true}
}

// checkSightings requires that each response shows the state at its revision, whether it is linearizable or not.
func (x *index) checkSightings() {
	for _, k := range x.ownKeys() {
		for _, s := range k.sightings {
			known := k.at(s.revision)
			switch {
			case s.revision == 0:
			case s.Mod > s.revision:
				x.failKey(k, conflict, "revision %d shows the later %s", s.revision, *s.Entry)
			case x.hasForeign(k.name, known.Mod, s.revision):
			case s.Mod != 0 && s.Mod < known.Mod:
				x.failKey(k, lostWrite, "revision %d shows %s, and not %s", s.revision, *s.Entry, known)
			case !s.IsAbsent || known.IsAbsent || x.mayBeDeleted(k, s.revision):
			case known.Lease != "":
				x.failKey(k, leaseEndsEarly, "revision %d lacks %s", s.revision, known)
			default:
				x.failKey(k, lostWrite, "revision %d lacks %s", s.revision, known)
			}
		}
	}
}

// mayBeDeleted says whether a deletion that no client has seen can have taken effect by a revision.
func (x *index) mayBeDeleted(k *key, revision int64) bool {
	return slices.ContainsFunc(k.steps, func(st step) bool {
		return st.call.Revision == 0 && st.isDeletion() && x.earliestUnseen(k, st.call) <= revision
	})
}

// earliestUnseen returns the first revision at which a call can have changed a key without a watch showing it.
func (x *index) earliestUnseen(k *key, c *history.Call) int64 {
	return x.watchedUntil(k.name, x.timeline.revisionBefore(c.Start)) + 1
}
