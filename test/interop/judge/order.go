package main

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"keelson.test/interop/history"
)

const never = int64(math.MaxInt64)

// timeline has the highest revision that any client had seen at each time. A member shows only committed revisions, so
// serializable reads and watches count too.
type timeline []moment

type moment struct{ at, revision int64 }

func (t timeline) sort() {
	slices.SortFunc(t, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(t); i++ {
		t[i].revision = max(t[i].revision, t[i-1].revision)
	}
}

// revisionBefore returns the highest revision that was seen before a time.
func (t timeline) revisionBefore(at int64) int64 {
	if i := sort.Search(len(t), func(i int) bool { return t[i].at >= at }); i > 0 {
		return t[i-1].revision
	}
	return 0
}

// timeOf returns when this revision or a higher one was first seen. The revision was committed by then.
func (t timeline) timeOf(revision int64) int64 {
	if i := sort.Search(len(t), func(i int) bool { return t[i].revision >= revision }); i < len(t) {
		return t[i].at
	}
	return never
}

// checkOrder includes the calls in doubt that are known to have taken effect.
func (x *index) checkOrder() {
	writers, latest := map[int64]*history.Call{}, map[string]*history.Call{}
	for _, c := range x.calls {
		if c.Revision == 0 {
			continue
		}
		seen := x.timeline.revisionBefore(c.Start)
		if !c.IsSerializable && (c.Revision < seen || c.Revision == seen && len(c.Writes) > 0) {
			x.fail(staleRevision, "revision %d was seen before the start of %s", seen, c)
			for _, e := range slices.Concat(c.Reads, c.Writes) {
				x.keys[e.Key].hasFailed = true
			}
		}
		if len(c.Writes) > 0 {
			if other := writers[c.Revision]; other != nil {
				x.fail(conflict, "%s and %s", other, c)
			}
			writers[c.Revision] = c
		}
		if c.Sequence != "" && c.Error == "" {
			if before := latest[c.Sequence]; before != nil && c.Revision < before.Revision {
				x.fail(brokenSequence, "%s follows %s", c, before)
			}
			latest[c.Sequence] = c
		}
	}
}
