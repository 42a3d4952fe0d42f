package main

import (
	"slices"

	"keelson.test/interop/history"
)

// checkFields requires the revisions and versions of each response. The other checks take a 0 for an unknown number, so
// they would skip a response that lacks one.
func (x *index) checkFields(records []history.Record) {
	for _, r := range records {
		if c := r.Call; c != nil && c.Error == "" {
			if c.Revision == 0 && needsRevision(c) || slices.ContainsFunc(c.Reads, lacksField) {
				x.fail(missingField, "%s", c)
			}
		}
		for i := 0; r.Delivery != nil && i < len(r.Delivery.Events); i++ {
			if event := r.Delivery.Events[i]; lacksField(event.Entry) || event.Previous != nil && lacksField(*event.Previous) {
				x.fail(missingField, "%s has %s", r.Delivery.Watch, event)
			}
		}
	}
}

func needsRevision(c *history.Call) bool {
	isRevocation := c.Lease != nil && c.Lease.Action == history.Revoke
	return isRevocation || c.Fence != nil ||
		slices.ContainsFunc(slices.Concat(c.Reads, c.Writes), func(e history.Entry) bool { return !e.IsPartial })
}

func lacksField(e history.Entry) bool {
	return !e.IsAbsent && isWhole(e) && (e.Mod == 0 || e.Create == 0 || e.Version == 0)
}

// isWhole says whether an entry states all that its request or response has. An empty lease then means that there is none.
func isWhole(e history.Entry) bool {
	return !e.IsPartial && !e.IsUnread
}
