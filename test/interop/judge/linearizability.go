package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"keelson.test/interop/history"
)

func (x *index) checkLinearizability(limits limits, picturePath string) {
	for _, k := range x.ownKeys() {
		if k.hasFailed {
			continue
		}
		spans, unseen := x.stepsOf(k)
		for _, number := range slices.Sorted(maps.Keys(spans)) {
			model := modelFrom(state{entry: history.Entry{IsAbsent: true}, isUnknown: number > 0})
			operations := x.operationsOf(k, spans[number], unseen)
			if len(operations) > limits.stepsPerKey || len(unseen) > limits.unseenPerKey {
				x.Inconclusive = append(x.Inconclusive, fmt.Sprintf("%s with %d calls", k.name, len(operations)))
				continue
			}
			switch porcupine.CheckOperationsTimeout(model, operations, limits.time) {
			case porcupine.Ok:
				x.Counts["linearized"] += len(spans[number])
			case porcupine.Unknown:
				x.fail(searchFails, "%s has %d calls, of which %d are unseen writes", k.name, len(operations), len(unseen))
				return
			case porcupine.Illegal:
				text := k.name
				if x.countByKind[notLinearizable] == 0 {
					text += ": " + x.explain(model, operations, limits.time, picturePath)
				}
				x.fail(notLinearizable, "%s", text)
			}
		}
	}
}

// stepsOf groups a key's steps by the number of foreign ranges before them. It returns the unseen writes separately.
func (x *index) stepsOf(k *key) (spans map[int][]step, unseen []step) {
	spans = map[int][]step{}
	for _, st := range k.steps {
		c := st.call
		if st.write != nil && c.Revision != 0 {
			st.write = new(k.at(c.Revision))
		}
		switch {
		case c.Error != "" && c.Revision == 0:
			if st.write != nil {
				unseen = append(unseen, st)
			}
		case !c.IsSerializable && c.ReadAt == 0 && !x.isForeign(k.name, c.Revision):
			number := 0
			for _, f := range x.foreign {
				if f.From < c.Revision && strings.HasPrefix(k.name, f.Prefix) {
					number++
				}
			}
			spans[number] = append(spans[number], st)
		}
	}
	return spans, unseen
}

func (x *index) operationsOf(k *key, steps, unseen []step) (operations []porcupine.Operation) {
	clients := map[string]int{}
	add := func(st input, end int64) {
		if _, isKnown := clients[st.call.Client]; !isKnown {
			clients[st.call.Client] = len(clients)
		}
		operations = append(operations, porcupine.Operation{
			ClientId: clients[st.call.Client], Input: &st, Call: st.call.Start, Return: max(st.call.Start, end),
		})
	}
	// The steps are sorted by their start, which also orders the reads of one revision.
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.moment(), b.moment()) })
	revisions := []int64{0}
	for _, st := range steps {
		next, end := input{step: st}, st.call.End
		if st.call.Revision != 0 {
			next.position, revisions = len(revisions), append(revisions, st.call.Revision)
		}
		if st.call.Error != "" {
			end = x.timeline.timeOf(st.call.Revision)
		}
		add(next, end)
	}
	ranks := map[bool]int{}
	for _, st := range unseen {
		ranks[st.isDeletion()]++
		after, _ := slices.BinarySearch(revisions, x.earliestUnseen(k, st.call))
		add(input{step: st, rank: ranks[st.isDeletion()], waitsFor: revisions[after-1]}, never)
	}
	return operations
}

// explain draws the history of a key, and says where its longest linearization ends.
func (x *index) explain(model porcupine.Model, operations []porcupine.Operation, timeout time.Duration, path string) string {
	_, information := porcupine.CheckOperationsVerbose(model, operations, timeout)
	text, longest := "no call can be the first", 0
	for _, order := range slices.Concat(information.PartialLinearizationsOperations()...) {
		if len(order) > longest {
			text, longest = "no call can follow "+order[len(order)-1].Input.(*input).call.String(), len(order)
		}
	}
	for _, fault := range x.faults {
		information.AddAnnotations([]porcupine.Annotation{{Tag: "faults", Start: fault.At, Description: fault.Text}})
	}
	if err := porcupine.VisualizePath(model, information, path); err != nil {
		return fmt.Sprintf("%s; cannot draw it: %v", text, err)
	}
	return text + "; see " + path
}
