package main

import (
	"cmp"
	"reflect"
	"slices"
	"sort"
	"strings"

	"keelson.test/interop/history"
)

type watch struct {
	history.Watch
	events map[place]bool
	// reached is the revision of the last event, and progress that of the last progress notification.
	reached, progress int64
}

// place identifies a change.
type place struct {
	revision int64
	key      string
}

// checkWatchOrder follows each watch, and compares each revision with the first watch of that prefix that delivered it.
func (x *index) checkWatchOrder(records []history.Record) {
	current, first := map[string]*watch{}, map[place][]history.Event{}
	for _, r := range records {
		switch {
		case r.Watch != nil:
			w := &watch{Watch: *r.Watch, events: map[place]bool{}, reached: r.Watch.After}
			current[w.Name], x.watches = w, append(x.watches, w)
		case r.Drained != nil:
			if w := current[r.Drained.Watch]; w.reached < r.Drained.Revision {
				x.fail(watchStalls, "%s stays at revision %d of %d", w.Name, w.reached, r.Drained.Revision)
			}
		case r.Delivery != nil:
			w := current[r.Delivery.Watch]
			before := w.reached
			x.deliver(w, r.Delivery)
			for rest := r.Delivery.Events; len(rest) > 0; {
				count := 1
				for count < len(rest) && rest[count].Mod == rest[0].Mod {
					count++
				}
				// A gap or a repetition is reported as such.
				at, events := place{rest[0].Mod, w.Prefix}, rest[:count]
				if other := first[at]; other == nil {
					first[at] = events
				} else if at.revision > before && len(other) == count && !reflect.DeepEqual(other, events) {
					x.fail(conflict, "%s has %s, and another watch has %s", w.Name, events, other)
				}
				rest = rest[count:]
			}
		}
	}
	slices.SortFunc(x.watches, func(a, b *watch) int { return cmp.Compare(a.After, b.After) })
}

func (x *index) deliver(w *watch, d *history.Delivery) {
	if d.Compacted != 0 {
		x.fail(watchCompacted, "%s has reached revision %d, and is told of a compaction at %d", w.Name, w.reached, d.Compacted)
	}
	before := w.reached
	for _, event := range d.Events {
		at := place{event.Mod, event.Key}
		switch {
		case !strings.HasPrefix(event.Key, w.Prefix):
			x.fail(watchStray, "%s watches %s, and has %s", w.Name, w.Prefix, event)
		// A response has all events of a revision.
		case event.Mod <= before || event.Mod < w.reached || w.events[at]:
			x.fail(watchRepeats, "%s has %s after revision %d", w.Name, event, w.reached)
		case event.Mod <= w.progress:
			x.fail(falseProgress, "%s has %s after progress to revision %d", w.Name, event, w.progress)
		// Each revision changes some key.
		case w.Prefix == "" && event.Mod > w.reached+1:
			x.fail(watchGap, "%s watches all keys, and has revision %d after %d", w.Name, event.Mod, w.reached)
		}
		w.events[at], w.reached = true, max(w.reached, event.Mod)
	}
	w.progress = max(w.progress, d.Progress)
}

// checkWatchGaps looks in each watch for the changes that any response or any other watch has shown.
func (x *index) checkWatchGaps() {
	var changes []place
	for _, k := range x.keys {
		for _, change := range k.changes {
			changes = append(changes, place{change.Mod, k.name})
		}
	}
	slices.SortFunc(changes, func(a, b place) int { return cmp.Compare(a.revision, b.revision) })
	for _, w := range x.watches {
		i := sort.Search(len(changes), func(i int) bool { return changes[i].revision > w.After })
		for ; i < len(changes) && changes[i].revision <= w.reached; i++ {
			if at := changes[i]; strings.HasPrefix(at.key, w.Prefix) && !w.events[at] {
				x.fail(watchGap, "%s lacks the change of %s at revision %d", w.Name, at.key, at.revision)
			}
		}
	}
}

// watchedUntil returns how far the watches together have shown all changes of a key after a revision.
func (x *index) watchedUntil(name string, revision int64) int64 {
	for _, w := range x.watches {
		if w.After <= revision && strings.HasPrefix(name, w.Prefix) {
			revision = max(revision, w.reached)
		}
	}
	return revision
}
