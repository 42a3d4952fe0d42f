package main

import (
	"cmp"
	"slices"

	"keelson.test/interop/history"
)

const microsecondsPerSecond = 1_000_000

type lease struct {
	grant *history.Call
	// aliveUntil counts the TTL from the start of the last grant or keep-alive that was acknowledged.
	aliveUntil int64
	// revokingAt is the start of the first revocation, and revocation the first one that was acknowledged.
	revokingAt int64
	revocation *history.Call
}

func (l *lease) earliestEnd() int64 { return min(l.aliveUntil, l.revokingAt) }

// addLeaseEnds gives each put with a lease a deletion in doubt, which starts when the lease may end. The checks of
// writes then find a key that vanishes earlier.
func (x *index) addLeaseEnds() {
	for _, c := range x.calls {
		if c.Lease == nil {
			continue
		}
		if c.Lease.Action == history.Grant && c.Error == "" {
			x.leases[c.Lease.ID] = &lease{grant: c, revokingAt: never}
		}
		switch l := x.leaseOf(c); {
		case l == nil:
		case c.Lease.Action == history.Revoke:
			l.revokingAt = min(l.revokingAt, c.Start)
			if c.Error == "" && l.revocation == nil {
				l.revocation = c
			}
		case c.Lease.Action != history.Use && c.Error == "":
			l.aliveUntil = max(l.aliveUntil, c.Start+c.Lease.TTL*microsecondsPerSecond)
		}
	}
	for _, c := range x.calls {
		for _, write := range c.Writes {
			if l := x.leases[write.Lease]; l != nil {
				k := x.keys[write.Key]
				end := &history.Call{Client: "lease " + write.Lease, Start: max(c.Start, l.earliestEnd()), Error: "it may end"}
				k.steps = append(k.steps, step{call: end, write: &history.Entry{Key: k.name, IsAbsent: true}})
				slices.SortStableFunc(k.steps, func(a, b step) int { return cmp.Compare(a.call.Start, b.call.Start) })
			}
		}
	}
}

// leaseOf returns nil if the call has no lease, or if a restore may have changed it.
func (x *index) leaseOf(c *history.Call) *lease {
	if c.Lease == nil {
		return nil
	}
	if l := x.leases[c.Lease.ID]; l != nil && !x.isRestoredBetween(l.grant.Start, c.End) {
		return l
	}
	return nil
}

func (x *index) checkLeases() {
	for _, c := range x.calls {
		switch l := x.leaseOf(c); {
		case l == nil:
		case c.Lease.IsGone && c.End < l.earliestEnd():
			x.fail(leaseEndsEarly, "%d ms before its end: %s", (l.earliestEnd()-c.End)/1000, c)
		case c.Lease.IsGone || c.Error != "":
		case c.Lease.TTL > 0 && l.revocation != nil && c.Start > l.revocation.End:
			x.fail(leaseOutlives, "%s follows %s", c, l.revocation)
		case c.Lease.Action == history.Renew && c.Lease.TTL != l.grant.Lease.TTL:
			x.fail(wrongTTL, "%s follows %s", c, l.grant)
		}
	}
	for _, k := range x.ownKeys() {
		for _, s := range k.sightings {
			// The key existed at the revision of a sighting, or just before that of its deletion.
			revision := s.revision
			if s.IsAbsent {
				revision = s.Mod - 1
			}
			entry := k.at(revision)
			switch l := x.leases[entry.Lease]; {
			case l == nil || x.hasForeign(k.name, entry.Mod, revision):
			case l.revocation != nil && l.revocation.Revision != 0 && revision >= l.revocation.Revision:
				x.failKey(k, leaseOutlives, "revision %d has %s after %s", revision, entry, l.revocation)
			}
		}
		if entry := k.at(x.leasesDue); entry.Lease != "" {
			x.failKey(k, leaseOutlives, "%s has not expired by revision %d", entry, x.leasesDue)
		}
	}
}

// checkLocks requires that the owners of a lock write in the order in which they queued for it.
func (x *index) checkLocks() {
	fenced := slices.DeleteFunc(slices.Clone(x.calls), func(c *history.Call) bool { return c.Fence == nil })
	slices.SortFunc(fenced, func(a, b *history.Call) int { return cmp.Compare(a.Revision, b.Revision) })
	latest := map[string]*history.Call{}
	for _, c := range fenced {
		before := latest[c.Fence.Lock]
		if before != nil && c.Fence.Token < before.Fence.Token && !x.isRestoredBetween(before.Start, c.End) {
			x.fail(twoOwners, "%s follows %s", c, before)
		}
		latest[c.Fence.Lock] = c
	}
}
