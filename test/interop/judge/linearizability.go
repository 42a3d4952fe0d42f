package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"keelson.test/interop/history"
)

func (x *index) checkLinearizability(limits limits, picturePath string) {
	deadline := time.Now().Add(limits.time)
	for _, k := range x.ownKeys() {
		if k.hasFailed {
			continue
		}
		spans, unseen := x.stepsOf(k)
		for _, number := range slices.Sorted(maps.Keys(spans)) {
			model := modelFrom(state{entry: history.Entry{IsAbsent: true}, isUnknown: number > 0})
			operations := x.operationsOf(k, spans[number], unseen)
			result := porcupine.Unknown
			if left := time.Until(deadline); left > 0 && len(operations) <= limits.stepsPerKey {
				result = porcupine.CheckOperationsTimeout(model, operations, left)
			}
			switch {
			case result == porcupine.Ok:
				x.Counts["linearized"] += len(spans[number])
			case result == porcupine.Unknown:
				x.Inconclusive = append(x.Inconclusive, fmt.Sprintf("%s with %d calls", k.name, len(operations)))
			case x.countByKind[notLinearizable] > 0:
				x.fail(notLinearizable, "%s", k.name)
			default:
				x.fail(notLinearizable, "%s: %s", k.name, x.explain(model, operations, limits.time, picturePath))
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
	revisions := []int64{0}
	for _, st := range steps {
		revisions = append(revisions, st.call.Revision)
		if st.call.Error == "" {
			add(input{step: st}, st.call.End)
		} else {
			add(input{step: st}, x.timeline.timeOf(st.call.Revision))
		}
	}
	slices.Sort(revisions)
	ranks := map[bool]int{}
	for _, st := range unseen {
		ranks[st.isDeletion()]++
		after, _ := slices.BinarySearch(revisions, x.earliestUnseen(k, st.call))
		add(input{st, ranks[st.isDeletion()], revisions[after-1]}, never)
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
