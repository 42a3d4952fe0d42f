package main

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"
)

// violation is a breach of one of the drill's five invariants. Kind is the same for all breaches of one sort.
type violation struct {
	Invariant int    `json:"invariant"`
	Kind      string `json:"kind"`
	Text      string `json:"text"`
}

// deleted is the stamp of a deletion, and unread that of a value which a response does not include.
const deleted, unread = -1, -2

type version struct{ revision, stamp int64 }

type key struct {
	name                 string
	number, tenant, size int
	// versions are those that a client has seen, by revision.
	versions []version
	// deletions counts requests to delete the key that are in flight or in doubt.
	deletions int
}

// at returns the newest known version at a revision.
func (k *key) at(revision int64) version {
	count := sort.Search(len(k.versions), func(i int) bool { return k.versions[i].revision > revision })
	if count == 0 {
		return version{0, deleted}
	}
	return k.versions[count-1]
}

func (k *key) add(v version) {
	i := sort.Search(len(k.versions), func(i int) bool { return k.versions[i].revision >= v.revision })
	if i == len(k.versions) || k.versions[i].revision != v.revision {
		k.versions = slices.Insert(k.versions, i, v)
	}
}

// change is what a revision holds: the request of a tenant with this stamp.
type change struct {
	tenant int
	stamp  int64
}

// window is the revisions (from, to] in which a command, such as a rollback, may have written a tenant's keys.
type window struct {
	tenant   int
	from, to int64
}

// era is a history that a restore has ended. No two eras share a revision, so a revision identifies one.
type era struct {
	// The next era continues from the state at revision `kept`, of this or an earlier one.
	last, kept int64
	versions   [][]version
}

// ledger is what clients were told. Since every response has a revision, each can be checked by itself: it must show
// the state at its revision, and that revision must not be below one that was acknowledged before the request.
type ledger struct {
	mutex  sync.Mutex
	report func(violation)
	keys   []*key
	byName map[string]*key
	// revisions holds, by stamp, the revision of each write; 0 while it is in flight or in doubt.
	revisions []int64
	changes   map[int64]change
	windows   []*window
	eras      []era
	highest   int64
}

func newLedger(report func(violation)) *ledger {
	return &ledger{report: report, byName: map[string]*key{}, revisions: []int64{0}, changes: map[int64]change{}}
}

func (l *ledger) fail(invariant int, kind, format string, arguments ...any) {
	l.report(violation{invariant, kind, fmt.Sprintf(format, arguments...)})
}

func (l *ledger) newKey(name string, tenant, size int) *key {
	k := &key{name: name, number: len(l.keys), tenant: tenant, size: size}
	l.keys, l.byName[name] = append(l.keys, k), k
	return k
}

func (l *ledger) newStamp() int64 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.revisions = append(l.revisions, 0)
	return int64(len(l.revisions) - 1)
}

// floor is the highest revision that a client has seen. Call it before a request, and pass it to `responded`.
func (l *ledger) floor() int64 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.highest
}

// responded checks the revision of a linearizable response, and returns whether it is possible.
func (l *ledger) responded(member string, floor, revision int64) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.highest = max(l.highest, revision)
	if revision >= floor {
		return true
	}
	kind := "a member serves an old revision"
	if len(l.eras) > 0 && floor == l.eras[len(l.eras)-1].last+1 {
		kind = "a restored cluster reuses revisions"
	}
	l.fail(1, kind, "%s responds with revision %d, although clients had seen revision %d", member, revision, floor)
	return false
}

func (l *ledger) written(keys []*key, stamp, revision int64) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.record(keys[0], stamp, revision)
	for _, k := range keys {
		k.add(version{revision, stamp})
	}
}

func (l *ledger) record(k *key, stamp, revision int64) {
	now := change{k.tenant, stamp}
	if before, isKnown := l.changes[revision]; isKnown && before != now {
		l.fail(1, "a revision has two contents", "revision %d is request %x to %s, and was request %x of tenant %d",
			revision, stamp, k.name, before.stamp, before.tenant)
	}
	l.changes[revision] = now
	if stamp == deleted {
		return
	}
	if before := l.revisions[stamp]; before != 0 && before != revision {
		l.fail(1, "a write has two revisions", "request %x to %s has revision %d and %d", stamp, k.name, before, revision)
	}
	l.revisions[stamp] = revision
}

func (l *ledger) deleting(k *key) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	k.deletions++
}

// wasDeleted ends what `deleting` began. If the response is lost it is not called, and the key may vanish at any time.
func (l *ledger) wasDeleted(k *key, revision int64, hasExisted bool) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	k.deletions--
	if hasExisted {
		l.record(k, deleted, revision)
		k.add(version{revision, deleted})
	}
}

// seen checks that a key can have version v at a revision. An absent key has version{0, deleted}.
func (l *ledger) seen(member string, k *key, v version, revision int64) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	known := k.at(revision)
	switch {
	case v.stamp == 0 || v.stamp >= int64(len(l.revisions)):
		l.fail(1, "a value is corrupt", "%s has a value for %s at revision %d that no client wrote", member, k.name, v.revision)
	case v == known || l.isInWindow(k.tenant, revision):
	case v.stamp == deleted:
		if known.stamp != deleted && k.deletions == 0 {
			l.fail(1, "an acknowledged write is lost", "%s lacks %s at revision %d; it was written at %d",
				member, k.name, revision, known.revision)
		}
	case v.revision < known.revision:
		l.fail(1, "an acknowledged write is lost", "%s has %s of revision %d at revision %d; it was changed at %d",
			member, k.name, v.revision, revision, known.revision)
	case len(l.eras) > 0 && v.revision > l.eras[len(l.eras)-1].kept && v.revision <= l.eras[len(l.eras)-1].last:
		l.fail(4, "a restore has kept what it said it dropped", "%s has %s of revision %d", member, k.name, v.revision)
	case v.stamp == unread || l.isInWindow(k.tenant, v.revision):
	default:
		l.record(k, v.stamp, v.revision)
		k.add(v)
	}
}

func (l *ledger) isInWindow(tenant int, revision int64) bool {
	return slices.ContainsFunc(l.windows, func(w *window) bool {
		return w.tenant == tenant && w.from < revision && revision <= w.to
	})
}

// lend lets a command write the tenant's keys. The drill checks what it did, and `reclaim` records the result.
func (l *ledger) lend(tenant int) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.windows = append(l.windows, &window{tenant, l.highest, math.MaxInt64})
}

// reclaim takes the state that was read at a revision as the truth, and ends one of the tenant's windows there. It
// returns false, and changes nothing, if a restore has ended that history meanwhile.
func (l *ledger) reclaim(tenant int, state map[*key]version, revision int64) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if len(l.eras) > 0 && revision <= l.eras[len(l.eras)-1].last {
		return false
	}
	for k, v := range state {
		if v.stamp != deleted {
			k.add(v)
		} else if k.at(revision).stamp != deleted {
			k.add(version{revision, deleted})
		}
	}
	// If commands overlap, the windows that stay open cover the rest of theirs.
	isOpen := func(w *window) bool { return w.tenant == tenant && w.to == math.MaxInt64 }
	l.windows[slices.IndexFunc(l.windows, isOpen)].to = revision
	return true
}

// fork continues from the state at a revision, as a restore said that it would. New revisions must exceed all old ones.
// It returns the tenants whose state at that revision is not known, because a command was writing their keys.
func (l *ledger) fork(revision int64) (unknown []int) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	ended := era{last: max(l.highest, revision), kept: revision}
	for _, k := range l.keys {
		ended.versions = append(ended.versions, k.versions)
	}
	l.eras, l.highest = append(l.eras, ended), ended.last+1
	source := l.eras[slices.IndexFunc(l.eras, func(e era) bool { return revision <= e.last })]
	for i, k := range l.keys {
		k.versions = slices.DeleteFunc(slices.Clone(source.versions[i]), func(v version) bool { return v.revision > revision })
	}
	for _, w := range l.windows {
		if w.from < revision && revision < w.to {
			unknown = append(unknown, w.tenant)
		}
	}
	return unknown
}

// forkedAt is the last revision of the last history that has ended.
func (l *ledger) forkedAt() int64 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if len(l.eras) == 0 {
		return 0
	}
	return l.eras[len(l.eras)-1].last
}

// isCompacted says whether a value had been replaced by a revision, and has not returned since.
func (l *ledger) isCompacted(number int, stamp, revision int64) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if number >= len(l.keys) {
		return false
	}
	k, isKnown := l.keys[number], false
	for _, v := range k.versions {
		if v.stamp == stamp && v.revision >= k.at(revision).revision {
			return false
		}
		isKnown = isKnown || v.stamp == stamp
	}
	return isKnown
}
