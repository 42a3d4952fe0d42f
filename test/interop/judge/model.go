package main

import (
	"github.com/anishathalye/porcupine"

	"keelson.test/interop/history"
)

// input is a step as Porcupine gets it.
type input struct {
	step
	// Revisions give the order of the steps that have one, so Porcupine need not search for it. This is the place of such
	// a step in that order, from 1.
	position int
	// A write in doubt that no client has seen can only change a version, or remove the key. Such puts are
	// interchangeable, and so are such deletions. Each kind is therefore tried only in the order of its rank, from 1,
	// which keeps the search polynomial. A write that never took effect comes after all other steps.
	rank int
	// An unseen write must wait for the step with this revision, because a watch has shown all changes until then.
	waitsFor int64
}

// state is the model of one key.
type state struct {
	entry history.Entry
	// isUnknown holds after a foreign write or a restore, until a step reads or writes the key.
	isUnknown                   bool
	revision                    int64
	position                    int
	unseenPuts, unseenDeletions int
}

func (s *state) apply(st *input) bool {
	if st.rank != 0 {
		return s.applyUnseen(st)
	}
	if st.position != 0 {
		if st.position != s.position+1 {
			return false
		}
		s.position, s.revision = st.position, st.call.Revision
	}
	if st.read != nil && !s.learn(*st.read) {
		return false
	}
	if st.refuted != nil && !s.isUnknown && s.satisfies(*st.refuted) {
		return false
	}
	switch {
	case st.write == nil:
		return true
	case st.write.IsAbsent:
		hasExisted := s.isUnknown || !s.entry.IsAbsent
		s.delete()
		return hasExisted || st.call.Revision == 0
	}
	s.put(st.write.Value, st.call.Revision)
	return s.learn(*st.write)
}

func (s *state) applyUnseen(st *input) bool {
	count := &s.unseenPuts
	if st.write.IsAbsent {
		count = &s.unseenDeletions
		s.delete()
	} else {
		s.put("(a value that no client has seen)", 0)
	}
	*count++
	return *count == st.rank && s.revision >= st.waitsFor
}

// satisfies says whether the key is known to have each field that a condition states.
func (s *state) satisfies(condition history.Entry) bool {
	merged, isSame := merge(s.entry, condition)
	return isSame && merged.Value == s.entry.Value &&
		merged.Mod == s.entry.Mod && merged.Create == s.entry.Create && merged.Version == s.entry.Version
}

func (s *state) learn(e history.Entry) (isPossible bool) {
	if s.isUnknown {
		s.entry, s.isUnknown = e, false
	}
	s.entry, isPossible = merge(s.entry, e)
	return isPossible
}

func (s *state) put(value string, revision int64) {
	next := history.Entry{Value: value, Mod: revision, IsPartial: true}
	switch {
	case s.isUnknown:
	case s.entry.IsAbsent:
		next.Create, next.Version = revision, 1
	case s.entry.Version != 0:
		next.Create, next.Version = s.entry.Create, s.entry.Version+1
	}
	s.entry, s.isUnknown = next, false
}

func (s *state) delete() {
	s.entry, s.isUnknown = history.Entry{IsAbsent: true}, false
}

func modelFrom(initial state) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initial },
		Step: func(before, in, _ any) (bool, any) {
			s := before.(state)
			isPossible := s.apply(in.(*input))
			return isPossible, s
		},
		DescribeOperation: func(in, _ any) string { return in.(*input).call.String() },
		DescribeState:     func(s any) string { return s.(state).entry.String() },
	}
}
